"""Footprints of buildings, walls and terrain, and the attenuation of a radio path that crosses them.

`geojson`, `osm` and `sumo` read features, `site` selects the obstacles among them, and `attenuation` computes the loss.
The modules import shapely, so import them only for a scenario that has obstacles.
"""

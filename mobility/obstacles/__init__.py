"""Footprints of buildings, walls and terrain, and the loss of a radio path that crosses them.

feature.py   what the readers return          geojson.py, osm.py   the readers
site.py      which features are obstacles     shadows.py           the loss along straight lines
unread.py    the note on all that is not read
overlaps.py  polygons that overlap or adjoin

The modules import shapely, so import them only for a scenario that has obstacles.
"""

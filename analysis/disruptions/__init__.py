"""Disruptions: the episodes in which service was cut, whatever followed (docs/concepts/disruptions.md).

`service` finds the links that carried service, and `replay` follows the gaps that their losses left. `pairs` assigns
deliveries to the episodes, `routes` finds when the routing tables were right again, and `table` builds the rows.
"""

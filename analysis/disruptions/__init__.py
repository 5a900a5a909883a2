"""Disruptions: the episodes in which service was cut, whatever followed (docs/concepts/disruptions.md).

The modules, in the order in which a run passes through them:

1. `service` finds the links that carried service. `history` gathers its input, in whichever world the run took place.
2. `replay` follows the gaps that the losses of these links left, and groups them into `episodes`.
3. `pairs` assigns the lost and delayed deliveries to the episodes.
4. `routes` finds when the routing tables were right again.
5. `table` builds the rows, with the `evidence` of the nodes' records. `text` puts a row into words.
"""

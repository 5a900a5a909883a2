"""Disruptions: the episodes in which service was cut, whatever followed (docs/concepts/disruptions.md).

The modules, in the order in which a run passes through them:

1. `service` finds the links that carried service. `history` gathers its input, in whichever world the run took place.
2. `replay` follows the gaps that the losses of these links left, and groups them into `episodes`.
3. `waits` finds the pairs that were lost or held up, and `interruptions` the times in which they had a radio path.
4. `costs` assigns the `pairs` to the episodes, and those that are left to `broken_routes`.
5. `routes` finds when the routing tables were right again.
6. `table` builds the rows, with the `evidence` of the nodes' records. `text` ranks them, and puts a row into words.
7. `budget` splits the waits by what would have had to be better.
"""

"""The account of every wait, and the disruptions behind the waits (docs/concepts/disruptions.md).

The modules, in the order in which a run passes through them:

1. `service` finds the links that carried service. `history` gathers its input, in whichever world the run took place.
2. `replay` follows the gaps that the losses of these links left, and groups them into `episodes`.
3. `waits` finds the pairs that were lost or held up, and `circumstances` what stood in their way, with radio `paths`.
4. `account` has `pieces` cut each wait by cause. A wait that no episode parted may have met `broken_routes`.
5. `sums` derives the interruptions, the budget and each disruption's cost from the pieces.
6. `table` builds the rows of `disruptions`, with the `evidence` of the records and of the `routes`.
"""

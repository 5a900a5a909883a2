"""The selection of multipoint relays, for plug-ins."""

from collections import Counter
from collections.abc import Mapping, Set

from roamcast.node.types import NodeId


def select_relays(local: NodeId, neighbors: Mapping[NodeId, Set[NodeId]], by_degree: bool = False) -> list[NodeId]:
    """Return relays that cover all two-hop neighbors, given each neighbor's own neighbors (RFC 6621, appendix B.4).

    Of two that would cover equally many, the higher id wins. With `by_degree`, the one with more two-hop neighbors in
    all comes first, as in OLSR (RFC 3626, section 8.3.1, step 4.2).
    """
    near = {local, *neighbors}
    coverage = {node: theirs - near for node, theirs in neighbors.items()}
    paths = Counter(target for targets in coverage.values() for target in targets)
    relays = [node for node, targets in coverage.items() if any(paths[target] == 1 for target in targets)]
    uncovered = set(paths).difference(*(coverage[node] for node in relays))
    degrees = {node: len(targets) if by_degree else 0 for node, targets in coverage.items()}
    while uncovered:
        relays.append(max(coverage, key=lambda node: (len(coverage[node] & uncovered), degrees[node], node)))
        uncovered -= coverage[relays[-1]]
    return relays

"""Records the changes of a subscription table, from which the analysis finds when the routes were right again."""

from collections.abc import Container

from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.environment import Runtime
from roamcast.node.types import LinkId, link_text

HASH_PREFIX = 6  # bytes; a million filters rarely share one
MAX_ENTRIES = 256  # in one record, which keeps its line short


def is_replayable(config: NodeConfig) -> bool:
    """Return whether each link's correct entries are simply the filters of all clients behind it."""
    return "tables" in config.features() and config.strategy_replacement() is None


class RouteLog:
    """Collects the entries that have changed, and writes them as `routes_changed`."""

    def __init__(self, env: Runtime, table: SubscriptionTable, covering: bool) -> None:
        """With `covering`, an entry may stand for other filters, so the records hold its constraints."""
        self._env = env
        self._table = table
        self._covering = covering
        self._changed: dict[Hop, list[FilterHash]] = {}

    def note(self, hop: Hop, key: FilterHash) -> None:
        """Note that this entry was added or removed."""
        self._changed.setdefault(hop, []).append(key)

    def write(self, open_links: Container[LinkId]) -> None:
        """Record the noted changes. A closed link has no entries, which needs no record."""
        if not self._changed:
            return
        for hop, keys in self._changed.items():
            if isinstance(hop, str) or hop in open_links:
                for start in range(0, len(keys), MAX_ENTRIES):
                    self._record(hop, keys[start : start + MAX_ENTRIES])
        self._changed = {}

    def _record(self, hop: Hop, keys: list[FilterHash]) -> None:
        entries = self._table.filters_of(hop)
        fields: dict[str, object] = {"client": hop} if isinstance(hop, str) else {"link": link_text(hop)}
        fields["added"] = [_short(key) for key in keys if key in entries]
        fields["removed"] = [_short(key) for key in keys if key not in entries]
        covers = [key for key in keys if key in entries and (self._covering or not entries[key].constraints)]
        if covers:
            fields["filters"] = [{"hash": _short(key), "constraints": entries[key].as_record()} for key in covers]
        self._env.record("routes_changed", **fields)


def _short(key: FilterHash) -> str:
    return key[:HASH_PREFIX].hex()

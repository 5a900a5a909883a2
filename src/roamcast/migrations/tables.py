"""The format of warehouses and studies, and what has changed in it."""

from __future__ import annotations

from roamcast.migrations.formats import Format

# Raise the version when a table or a counting rule changes. Runs that have their records are then analysed again.
TABLES = Format("tables and studies", 22)
# The metrics that kept their key and changed their meaning, by the first version with the new meaning.
REDEFINED_METRICS: dict[int, tuple[str, ...]] = {
    22: (),
}

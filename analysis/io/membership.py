"""The studies of a warehouse, each with its runs and its names for them.

A run's id depends only on its scenario, so several studies can share a run. A warehouse stores the run once, and lists
it in the file `_studies/NAME.json` of each study. These files outlast a new analysis of the run.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote

from roamcast.analysis.io.filesystem import AnyPath, write_atomic
from roamcast.analysis.io.warehouse import Warehouse

FOLDER = "_studies"


class Member(NamedTuple):
    """One run of a study."""

    run_id: str
    name: str  # of the scenario
    setting: str
    values: Mapping[str, Any]  # of the study's keys
    origin: str = ""  # identifies the analysis that was copied from the study


class Membership(NamedTuple):
    """The runs of one study, in its order."""

    study: str
    folder: str  # from which the study was collected; empty for the study that holds the warehouse
    members: Sequence[Member]

    @property
    def run_ids(self) -> set[str]:
        return {member.run_id for member in self.members}


def read_all(warehouse: Warehouse) -> list[Membership]:
    """Return the studies of a warehouse, ordered by name. Raises OSError."""
    studies = []
    for path in (warehouse.root / FOLDER).glob("*.json"):
        content = json.loads(path.read_bytes())
        members = [Member(**member) for member in content["members"]]
        studies.append(Membership(content["study"], content["folder"], members))
    return sorted(studies, key=lambda membership: membership.study)


def write(warehouse: Warehouse, membership: Membership) -> None:
    """Add a study to a warehouse, or replace its list of runs. Raises OSError."""
    members = [member._asdict() for member in membership.members]
    content = {"study": membership.study, "folder": membership.folder, "members": members}
    write_atomic(_path(warehouse, membership.study), json.dumps(content, default=str))


def _path(warehouse: Warehouse, study: str) -> AnyPath:
    return warehouse.root / FOLDER / f"{quote(study, safe='')}.json"

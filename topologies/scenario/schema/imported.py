"""[imported]: the logs or captures of an experiment that another system has run."""

from typing import Annotated, Any, Literal

from pydantic import Field

from roamcast.mobility.io.options import TableOptions
from roamcast.topologies.scenario.schema.base import AsTuple, Moment, Section
from roamcast.topologies.scenario.schema.run import NAME

WORLD = "imported"  # as the run directory names it
FILE_KEYS = ("publications", "receptions", "subscriptions", "captures")
ALL = "all"

FileName = Annotated[str, Field(min_length=1)]
Texts = Annotated[tuple[str, ...], AsTuple, Field(min_length=1)]


class Imported(Section):
    """[imported]: the traffic that takes the place of a simulation. The other tables describe its network."""

    system: str = Field("another system", pattern=NAME, max_length=64, description='what ran, such as `"ns-3 AODV"`')
    publications: FileName | None = Field(None, description="a table with a row for each message that was sent")
    receptions: FileName | None = Field(None, description="a table with a row for each message that arrived")
    captures: FileName | None = Field(None, description="in place of both, a folder with a capture for each host")
    subscriptions: FileName | None = Field(None, description="a table of the hosts that wanted messages")
    subscribers: Texts | None = Field(
        None, description='in its place, the names of the hosts that wanted all messages, or `["all"]`'
    )
    filter: str | None = Field(
        None,
        description="only the publications that match this filter count; "
        "by default all, but in captures not those of routing protocols and system services",
    )
    addresses: dict[str, Texts] = Field({}, description="the IP addresses of hosts, where their captures do not tell")
    clocks: Literal["shared", "separate"] | None = Field(
        None,
        description="whether all hosts read one clock; "
        "by default separate if times have dates, or if a message arrives before it was sent",
    )
    reference: str | None = Field(
        None, description="with separate clocks, the host whose clock the run follows; by default the median"
    )
    start: Moment | None = Field(
        None,
        description="s: the time in the logs at which the run begins; "
        "by default 0, but with dates the start of the movement, of the churn or of the logs",
    )
    radio_known: bool = Field(True, description="[radio] describes the experiment's links; if not, there is no bound")
    publications_options: TableOptions | None = Field(
        None, description="how to read that table, where its content does not say"
    )
    receptions_options: TableOptions | None = Field(
        None, description="how to read that table, where its content does not say"
    )
    subscriptions_options: TableOptions | None = Field(
        None, description="how to read that table, where its content does not say"
    )


def as_recorded(tables: dict[str, Any]) -> dict[str, Any]:
    """Return a scenario's tables for an imported run's directory: without the keys that only our nodes follow."""
    imported = tables["imported"]
    kept = {name: table for name, table in tables.items() if name not in ("node", "netns", "parts", "imported")}
    kept["run"] = tables["run"] | {"world": WORLD}
    kept["middleware"] = {"system": imported["system"]}
    if "filter" in imported:
        kept["imported"] = {"filter": imported["filter"]}
    workload = kept.pop("workload")
    if any(workload.get(key) for key in ("kinds", "publish", "flows", "log")):  # The experiment has followed it.
        kept["workload"] = {key: value for key, value in workload.items() if key not in ("roam", "catch_up")}
    if not imported["radio_known"]:
        del kept["radio"]
        if kept["mobility"].get("model") == "none":
            del kept["mobility"]
    if "churn" in kept:  # A date would make each repetition a setting of its own.
        kept["churn"].pop("start", None)
    return kept

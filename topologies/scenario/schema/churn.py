"""[churn]: hosts that go down and return at random, in a fixed rhythm, or as in a measured trace."""

from typing import Annotated, Literal

from pydantic import Field

from roamcast.mobility.io.options import TableOptions
from roamcast.topologies.scenario.schema.base import AsTuple, Hosts, Moment, NotNegative, Positive, Section, Share
from roamcast.topologies.scenario.schema.faults import REBOOT

SESSIONS = "sessions.csv"  # the copy of churn.trace in a run directory


class _ChurnKeys(Section):
    uptime: float | None = Field(
        None,
        gt=0,
        allow_inf_nan=True,
        description="s: mean time that a host stays up, or `inf` for no churn; required without a trace",
    )
    downtime: Positive | None = Field(None, description="s: mean time that a host stays down; required without a trace")
    distribution: Literal["exponential", "weibull", "pareto", "fixed"] = Field(
        "exponential", description='the distribution of both times; "fixed" gives a rhythm of exactly these times'
    )
    phase: NotNegative | None = Field(
        None, description='s: with "fixed", a time at which all hosts wake; by default drawn for each host'
    )
    shape: float | None = Field(
        None,
        ge=0.2,
        description="the distribution's shape, where less means a heavier tail; by default 0.5 (weibull) or 3 (pareto)",
    )
    trace: str | None = Field(
        None,
        min_length=1,
        description='a table of sessions, outages or up/down rows, relative to the scenario, or `"none"` for no churn',
    )
    start: Moment = Field(
        0.0,
        description="s: the time in the trace at which the run begins; "
        "with dates, a date, a time of day or the time since the first",
    )
    time_scale: Positive = Field(1.0, description="seconds of the run for each second of the trace")
    assign: Literal["name", "order"] = Field(
        "name", description="match the trace's hosts to the scenario's by name or id, or in order of appearance"
    )
    crash_share: Share = Field(
        1.0, description="the probability that a host crashes instead of stopping cleanly, unless the trace says which"
    )
    reboot: bool = Field(False, description=f"at each departure, {REBOOT}")
    hosts: Hosts | None = Field(
        None, description="the affected hosts, by id, name or group; by default all that are not the `host` of a fault"
    )
    together: Annotated[tuple[str, ...], AsTuple] | None = Field(
        None, description="groups whose members go down and return together; not with a trace"
    )


class Churn(TableOptions, _ChurnKeys):
    """[churn]: each host alternates between uptime and downtime, fixed, drawn at random or read from a trace."""

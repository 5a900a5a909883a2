"""[churn]: hosts that go down and return at random."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from roamcast.topologies.schema.base import Hosts, Positive, Section, Share


class Churn(Section):
    """[churn]: each host alternates between random periods of uptime and downtime."""

    uptime: Positive = Field(description="s: mean time that a host stays up")
    downtime: Positive = Field(description="s: mean time that a host stays down")
    distribution: Literal["exponential", "weibull", "pareto"] = Field(
        "exponential", description="the distribution of both times"
    )
    shape: float | None = Field(
        None,
        ge=0.2,
        description="the distribution's shape, where less means a heavier tail; by default 0.5 (weibull) or 3 (pareto)",
    )
    crash_share: Share = Field(1.0, description="the probability that a host crashes instead of stopping cleanly")
    hosts: Hosts | None = Field(
        None, description="the affected hosts, by id or name; by default all that are not the `host` of a fault"
    )

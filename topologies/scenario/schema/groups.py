"""[groups.NAME]: hosts that share a mobility model, or settings of the radio, the battery or the node."""

from pydantic import Field

from roamcast.topologies.scenario.schema.base import Hosts, Positive, Section
from roamcast.topologies.scenario.schema.mobility import GroupMobility
from roamcast.topologies.scenario.schema.node import NodeOverrides

MAX_GROUP_SIZE = 100_000


class Group(Section):
    """Settings for several hosts. A host's own table [hosts.N] takes precedence."""

    hosts: Hosts = Field((), description="the members, by id or name; or give count")
    count: int | None = Field(
        None,
        ge=1,
        le=MAX_GROUP_SIZE,
        description="number of new hosts, added after all others; by default those of the group's own trace",
    )
    mobility: GroupMobility | None = Field(
        None,
        description="a model, positions or a trace, with the keys of [mobility]; the area defaults to mobility.area",
    )
    range: float | None = Field(
        None, ge=1e-2, le=1e6, description="m: how far the members' frames reach, instead of radio.range"
    )
    tx_power: float | None = Field(
        None, ge=-100, le=100, description="dBm: the members' transmit power, instead of radio.tx_power"
    )
    battery: Positive | None = Field(None, description="J: each member's battery, instead of hosts.battery")
    node: NodeOverrides | None = Field(None, description="the members' own keys of [node]")

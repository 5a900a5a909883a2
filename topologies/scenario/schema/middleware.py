"""[middleware]: another publish-subscribe system in place of the nodes."""

from typing import Any

from pydantic import Field

from roamcast.topologies.scenario.schema.base import Section


class Middleware(Section):
    """[middleware]: the system that the workload drives instead of Roamcast's nodes."""

    system: str = Field(description='`"mqtt"`, `"zenoh"` or the name of your own adapter')
    topic: str = Field("kind", min_length=1, description="the attribute whose value is an event's topic")
    settings: dict[str, Any] = Field({}, description="the adapter's own keys")

"""The interface between a run and another publish-subscribe system (docs/how-to/emulate/middleware.md)."""

import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any, ClassVar

from pydantic import BeforeValidator, ValidationInfo
from pydantic_core import PydanticCustomError

from roamcast.emulation.linux import programs
from roamcast.topologies.scenario.hosts import HostError
from roamcast.topologies.scenario.schema.base import Section


class Settings(Section):
    """The base of a pydantic model for [middleware.settings]. A field of the type `HostId` takes an id or a name."""


def _resolve_host(value: Any, info: ValidationInfo) -> Any:
    naming: Any = info.context
    try:
        host = naming.host(value) if isinstance(value, int | str) else None
    except HostError as error:
        raise PydanticCustomError("hint", "{hint}", {"hint": error.hint}) from None
    if host not in range(naming.count):
        raise PydanticCustomError("hint", "{hint}", {"hint": f"expected an id from 0 to {naming.count - 1}"})
    return host


HostId = Annotated[int, BeforeValidator(_resolve_host)]


@dataclass(frozen=True)
class Host:
    """The emulated host on which an adapter runs.

    Attributes:
        id: The host's id, from 0.
        interface: The name of its network interface.
        addresses: The IPv4 addresses of all hosts, by id.
        folder: The host's folder in the run directory, which survives crashes.
        deliver: Takes each received message, from any thread.
        ad_hoc: Whether the interface reaches only the hosts in radio range. A Mininet-WiFi script may instead give
            the host a cable, an access point or a mesh that forwards frames.
    """

    id: int
    interface: str
    addresses: Sequence[str]
    folder: Path
    deliver: Callable[[bytes], None]
    ad_hoc: bool = True
    daemons: list[tuple[str, subprocess.Popen[bytes]]] = field(default_factory=list, init=False)

    def spawn(self, program: str, *arguments: str) -> None:
        """Start a daemon in `folder`, with its output in PROGRAM.log. It must stay in the foreground.

        The daemon stops, crashes and freezes with the host. If it exits by itself, the run is invalid.
        """
        name = Path(program).name
        command = [programs.which(program) or program, *arguments]
        with (self.folder / f"{name}.log").open("ab") as log:
            self.daemons.append((name, subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)))


class Adapter(ABC):
    """One host's client of a topic-based system. Each start of a host creates an instance in a new process.

    The methods are called in order from one thread, in the host's network namespace. They may block, which delays the
    later calls and counts as latency. A topic consists of letters, digits and `_.-~%`.

    Attributes:
        programs: The required programs, each with its Debian package.
        libraries: The required modules, each with its PyPI package. They are imported before the run begins.
        settings_model: The keys of [middleware.settings].
        host: The host.
        settings: An instance of `settings_model`.
    """

    programs: ClassVar[Mapping[str, str]] = {}
    libraries: ClassVar[Mapping[str, str]] = {}
    settings_model: ClassVar[type[Settings]] = Settings

    def __init__(self, host: Host, settings: Any) -> None:
        self.host = host
        self.settings = settings

    @abstractmethod
    def start(self) -> None:
        """Start the host's daemons and its client. The other hosts may be unreachable."""

    @abstractmethod
    def subscribe(self, topic: str | None) -> None:
        """Pass the messages of a topic to `host.deliver` from now on. None stands for all topics."""

    @abstractmethod
    def publish(self, topic: str, message: bytes) -> None:
        """Send a message to the topic's subscribers, including one on this host."""

    def unsubscribe(self, topic: str | None) -> None:
        """Undo `subscribe`. This is optional and only saves traffic, because the run discards unwanted messages."""

    def stop(self) -> None:
        """Disconnect before a clean shutdown of the host. This is optional, and may take half a second."""

"""Workload tables, and a record of what the driver does with them."""

from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.topologies.scenario.schema.workload import Workload


def table(**keys) -> Workload:
    return Workload(**{"kinds": 0, "subscriptions": 0, **keys})


class RecordingBroker:
    """A fake broker that logs the workload's client calls."""

    def __init__(self, clock: Clock, host: int, lines: list) -> None:
        self.clock = clock
        self.host = host
        self.lines = lines

    def attach(self, client, deliver) -> None:
        self.lines.append((self.clock.now(), self.host, "attach"))

    def subscribe(self, client, wanted) -> None:
        self.lines.append((self.clock.now(), self.host, f"+{wanted}"))

    def unsubscribe(self, client, wanted) -> None:
        self.lines.append((self.clock.now(), self.host, f"-{wanted}"))

    def publish(self, client, attributes, payload) -> None:
        self.lines.append((self.clock.now(), self.host, attributes, payload))


def client_calls(plan: Workload, hosts: int = 2, seed: int = 1, end: float = 100.0, down: tuple = ()) -> list:
    """Return the log of client calls. Hosts in `down` have no broker."""
    clock = Clock()
    lines = []
    brokers = [None if host in down else RecordingBroker(clock, host, lines) for host in range(hosts)]
    workload = Driver(clock, plan, hosts, seed, end, brokers.__getitem__)
    for host, broker in enumerate(brokers):
        if broker is not None:
            workload.started(host, broker)
    clock.run(end)
    return lines

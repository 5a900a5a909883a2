"""Hand-written field runs."""

from tests.analysis.support.rundirs import Log

WANTED = ([("kind", "=", ["walk"])], "aee9c7558fd0b442bfcbe5a90e5731f2")


def field(hosts: int, duration: float, ids: list[int] | None = None) -> Log:
    """Return an empty run as `roamcast fleet collect` writes it: without a world, and with aligned clocks."""
    log = Log(hosts, duration, grace=5.0, world="field")
    log.manifest |= {
        "clocks": [{"node": node, "epoch": 100, "method": "datagrams", "error": 0.001} for node in ids or range(hosts)],
        "excluded": [],
        "notes": [],
    }
    return log


def write(log: Log, path):
    log.write(path)
    if log.scenario["run"]["world"] == "field":
        (path / "world.jsonl").unlink()
    return path


def publish(log: Log, node: int, times: range) -> None:
    for number, t in enumerate(times, 1):
        log.publish(node, float(t), f"{node}.100.{number}", {"kind": "walk"}, "local-1")


def power_cut(back: float | None, client: str) -> Log:
    """Host 0 publishes every second. Host 1 loses power at 20 s, and subscribes as `client` when it is `back`."""
    log = field(2, 75.0)
    for node in (0, 1):
        log.add(node, 0.0, "node_started", epoch=100, version="0.1.0")
    publish(log, 0, range(1, 61))
    log.add(0, 75.0, "node_stopped", epoch=100)
    log.subscribe(1, 0.1, "local-1", *WANTED)
    for k in [*range(1, 20), *(range(31, 61) if back else ())]:
        log.deliver(1, k + 0.005, f"0.100.{k}", 1, float(k), "local-1" if k < 20 else client)
    if back:
        log.add(1, back, "node_started", epoch=101, version="0.1.0")
        log.subscribe(1, back + 0.1, client, *WANTED)
        log.add(1, 75.0, "unsubscribed", client=client, hash=WANTED[1])
        log.add(1, 75.0, "node_stopped", epoch=101)
    return log


def walk_with_a_third_device(path, last_record: float | None):
    """Write a walk with a window of 60 s. Host 1 loses power at 30 s, and host 0 hears host 2 until 50 s."""
    recorded = [0, 1] if last_record is None else [0, 1, 2]
    log = field(len(recorded), 70.0)
    for node, last in zip(recorded, (70.0, 30.0, last_record), strict=False):
        log.add(node, 0.0, "node_started", epoch=100, version="0.1.0")
        log.publish(node, last, f"{node}.100.1", {"kind": "walk"})
    log.add(0, 70.0, "node_stopped", epoch=100)
    if last_record is None:
        log.add(-1, 0.0, "host_up", host=2, epoch=1)
    log.contact(0, 1, 0.0, 30.0)
    log.contact(0, 2, 0.0, 50.0)
    return log.write(path)

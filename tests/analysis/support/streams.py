"""Hand-written runs in which host 0 publishes for host 2 at each second from 10 to 20 s. The deadline is 5 s."""

from tests.analysis.support.rundirs import Log

TRIANGLE = ((0, 1, 0.0), (1, 2, 0.0), (0, 2, 0.0))


def event_at(t: int) -> str:
    return f"0.1.{t - 9}"


def stream(delays: dict, contacts=TRIANGLE, latency: float = 0.01, hosts: int = 3) -> Log:
    """`delays` (s) are by time of publication, and None is a loss. Without `contacts`, the world records nothing."""
    log = Log(hosts, 40.0, warm_up=9.0, deadline=5.0)
    if contacts is None:
        for host in range(hosts):
            log.add(host, 0.0, "node_started", epoch=1, version="test")
    else:
        log.up(*range(hosts))
    for contact in contacts or ():
        log.contact(*contact)
    log.subscribe(2, 1.0, "app", [], "all")
    for t in range(10, 21):
        log.publish(0, float(t), event_at(t), {})
        if (delay := delays.get(t, latency)) is not None:
            log.deliver(2, t + delay, event_at(t), 1, float(t))
    return log

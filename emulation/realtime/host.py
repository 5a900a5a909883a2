"""A host's process, which creates the namespace, takes part in the self-check and then runs the node."""

from __future__ import annotations

import os
import signal

from roamcast.emulation.linux import kernel, link_monitor
from roamcast.emulation.realtime import live, middleware, node, probe
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import Plan

OWN_NAMESPACE = "/proc/self/ns/net"


def make(plan: Plan, host: int, channel: Channel) -> None:
    """Create the host, send its device, namespace and link monitor to the supervisor, and serve its requests."""
    descriptors = plan.backend.make(plan, host), os.open(OWN_NAMESPACE, os.O_RDONLY), link_monitor.open_monitor()
    channel.send({"made": host}, descriptors)
    for descriptor in descriptors:
        os.close(descriptor)
    prober = probe.Socket(host)
    while (request := channel.receive()) is not None:
        if "probe" in request:
            channel.send({"heard": prober.round(*request["probe"])})
            continue
        prober.close()
        if request["node"]:
            _run_node(plan, host, request["epoch"], None, channel)
        return


def restart(plan: Plan, host: int, namespace: int, epoch: int, began: float, channel: Channel) -> None:
    """Run the node again in the host's existing namespace."""
    kernel.setns(namespace, kernel.CLONE_NEWNET)
    _run_node(plan, host, epoch, began, channel)


def _run_node(plan: Plan, host: int, epoch: int, began: float | None, channel: Channel) -> None:
    run = node.run if plan.scenario.middleware is None else middleware.run
    run(plan, host, epoch, began, channel)


def execute(plan: Plan, host: int, namespace: int, command: list[str], channel: Channel) -> None:
    """Replace this process with a host command. A failure to start is reported on `channel`."""
    os.setpgid(0, 0)  # so that faults reach the programs that it starts
    kernel.setns(namespace, kernel.CLONE_NEWNET)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    log = os.open(plan.path / "programs" / f"{host}.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    null = os.open(os.devnull, os.O_RDONLY)
    for descriptor, target in ((null, 0), (log, 1), (log, 2)):
        os.dup2(descriptor, target)
    os.chdir(plan.cwd)
    variables = live.environment(plan.path, host, plan.interface(host).name, plan.interface(host).ip)
    try:
        os.execvpe(command[0], command, {**os.environ, **variables})
    except OSError as error:
        channel.send({"failed": f"{command[0]}: {error.strerror}"})
        raise SystemExit(127) from None

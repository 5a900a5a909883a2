"""The child processes that create a host and that become its command."""

import os
import signal
import time

from roamcast.emulation.linux import kernel, link_monitor
from roamcast.emulation.realtime import live, probe
from roamcast.emulation.realtime.ipc import Channel, await_start, redirect_output
from roamcast.emulation.realtime.plan import Plan

OWN_NAMESPACE = "/proc/self/ns/net"


def make(plan: Plan, host: int, channel: Channel) -> None:
    """Create the host, and send its device, namespace, link monitor and probe socket to the supervisor."""
    device = plan.backend.make(plan, host)
    namespace = os.open(OWN_NAMESPACE, os.O_RDONLY)
    channel.send({"made": host}, (device, namespace, link_monitor.open_monitor(), probe.open_socket()))


def execute(plan: Plan, host: int, namespace: int, command: list[str], channel: Channel) -> None:
    """Replace this process with a host command once the run has begun. A failure is reported on `channel`."""
    os.setpgid(0, 0)  # so that faults reach the programs that it starts
    os.nice(-kernel.NICE)  # yields to the run's own processes, even if they could not raise their priority
    os.setns(namespace, os.CLONE_NEWNET)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    redirect_output(plan.path / "programs" / f"{host}.log")
    os.chdir(plan.cwd)
    variables = live.environment(plan.path, host, plan.interface(host).name, plan.interface(host).ip)
    time.sleep(max(await_start(channel) - time.monotonic(), 0.0))
    try:
        os.execvpe(command[0], command, {**os.environ, **variables})
    except OSError as error:
        channel.send({"failed": f"{command[0]}: {error.strerror}"})
        raise SystemExit(127) from None

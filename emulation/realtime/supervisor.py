"""The supervisor, which creates the hosts and the medium, runs the self-check and injects the faults.

It is the init of a pid namespace, so no process outlives it. It sends its caller {"made"}, {"began", "epoch", "up"},
then {"now", "published", "delivered", "hosts"} every second, and finally {"ended", ...} or {"failed"}.
"""

import json
import os
import selectors
import signal
import socket
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.emulation.linux import kernel
from roamcast.emulation.linux.link_monitor import LinkMonitor
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.realtime import distortion, fidelity, probe
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.fidelity import (
    DELIVERED,
    LEADER,
    NEIGHBORS,
    PUBLISHED,
    RECORDS_LOST,
    REFUSED,
    SETUP_CPU,
    UNSENT,
    Process,
)
from roamcast.emulation.realtime.interfaces import Interfaces
from roamcast.emulation.realtime.ipc import Channel, HasFileno
from roamcast.emulation.realtime.medium import process as medium_process
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.realtime.processes import Failed, Hosts, fork, reap, wait_for
from roamcast.emulation.root_outages import RootOutages
from roamcast.node.core.link.auth.keys import Keyring

LEAD = 0.05, 0.002  # s between the announcement and the start: fixed, and per host
REPORT_TIMEOUT = 60.0  # s
GRACE = 1.0  # s for commands to exit after SIGTERM
MAX_WATCHED_HOSTS = 1000  # larger runs report no per-host progress
TICK = 1.0  # s between two reports of progress
MAX_NOTES = 40
MAX_LISTED_HOSTS = 10


class Supervisor:
    def __init__(self, plan: Plan, caller: Channel) -> None:
        self._plan = plan
        Keyring.from_passphrase(
            plan.scenario.node.secret
        )  # stretched once, before the fork, or every node would start late
        self._caller = caller
        self._scheduler = RealTimeScheduler(self._note_lateness)
        self._now = self._scheduler.elapsed
        self._hosts = hosts = Hosts(plan, self._notify, self._now)
        self._interfaces = Interfaces(plan, self._notify, self._now, lambda host: hosts.all[host].up)
        hosts.started = self._interfaces.started
        self._monitors: dict[LinkMonitor, int] = {}  # to their hosts
        self._medium_pid = -1
        self._channel: Channel | None = None  # to the medium
        self._report: dict[str, Any] | None = None  # the medium's final report
        self._wake, waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(waker, warn_on_full_buffer=False)

    def run(self) -> None:
        """Conduct the run, from creating the hosts to the final report. Raises Failed."""
        launch_time = time.monotonic()
        hosts = self._hosts
        self._plan.backend.begin(self._plan)
        kernel.raise_priority()  # which the medium and the workers inherit
        probes = hosts.make()
        taps = [host.tap for host in hosts.all]
        namespaces = [host.namespace for host in hosts.all]
        self._medium_pid, self._channel = fork(
            partial(medium_process.run, self._plan, taps, namespaces),
            keep=[*taps, *namespaces, self._plan.poll.fileno(), *self._network()],
        )
        for tap in taps:
            os.close(tap)
        self._caller.send({"made": round(time.monotonic() - launch_time, 3)})
        if self._plan.self_check:
            self._self_check(probes)
        for sock in probes.values():
            sock.close()
        self._begin(launch_time)
        self._end(self._supervise())

    @property
    def _medium(self) -> Channel:
        """The channel to the medium's process, which must exist."""
        assert self._channel is not None
        return self._channel

    def _network(self) -> list[int]:
        """Return the descriptors through which the medium reaches Mininet-WiFi and its radios, if any."""
        network = self._plan.network
        return [] if network is None else [network.channel.fileno(), network.namespace]

    def _self_check(self, sockets: dict[int, socket.socket]) -> None:
        plan = self._plan
        propagation = propagation_of(
            plan.scenario.radio, plan.movement, plan.scenario.run.seed, plan.scenario.radio_overrides
        )
        off = plan.churn.late | plan.ports.keys()  # real devices cannot be probed
        expected = probe.reception(plan.movement, plan.scenario.radio, propagation, off)
        heard: list[set[int]] = [set() for _ in range(plan.hosts)]
        self._from_medium("probing")
        for timeout in probe.ROUND_TIMEOUTS:
            for sender, receiver in probe.run_round(sockets, timeout):
                heard[receiver].add(sender)
            if probe.complete(heard, expected):
                break
        self._medium.send({"end": True})
        if disagreement := probe.disagreement(heard, expected):
            raise Failed(disagreement)

    def _begin(self, launch_time: float) -> None:
        """Initialize the nodes, then announce a common start time."""
        plan = self._plan
        hosts = self._hosts
        hosts.prepare()
        self._from_medium("prepared")
        self._monitors = self._interfaces.begin({host.number: host.monitor for host in hosts.all if host.monitor >= 0})
        began = time.monotonic() + LEAD[0] + LEAD[1] * plan.hosts + plan.devices.start_delay
        self._scheduler.began = began
        epoch = time.time() + (began - time.monotonic())
        self._medium.send({"began": began, "epoch": epoch})
        hosts.begin(began)
        self._write_live()
        self._caller.send({"began": began, "epoch": epoch, "up": round(began - launch_time, 3)})
        self._scheduler.call_at(0.0, hosts.start_devices)
        self._schedule_faults()
        self._scheduler.call_at(0.0, self._interfaces.record_associations)
        self._scheduler.call_at(TICK, self._tick)

    def _schedule_faults(self) -> None:
        schedule = self._plan.churn
        hosts = self._hosts
        root_outages = RootOutages(self._plan.scenario, schedule, hosts, self._leaders, self._scheduler.call_at)
        presence = {(change.at, change.host) for change in schedule.presence}
        for change in schedule.host_changes():
            action: Callable[[int], None] = getattr(hosts, change.action)
            if change.action == "start":
                action = root_outages.start
            elif change.action == "stop" and (change.at, change.host) in presence:
                action = hosts.leave
            self._scheduler.call_at(change.at, partial(action, change.host))
        root_outages.arm()

    def _leaders(self) -> dict[int, int]:
        """Return the leader that each running broker has last reported (client.py)."""
        reported = {host.number: self._plan.nodes[host.number].counters[LEADER] for host in self._hosts.all if host.up}
        return {host: leader - 1 for host, leader in reported.items() if leader}

    def _write_live(self) -> None:
        """Write live.json, through which `roamcast exec` finds the hosts."""
        pid = int(os.readlink("/proc/self"))  # in the outer pid namespace
        live: dict[str, object] = {
            "pid": pid,
            "start": kernel.process_start(pid),
            "spaces": [host.namespace for host in self._hosts.all],
        }
        live["interfaces"] = self._plan.interfaces
        scratch = self._plan.path / "live.json.new"
        scratch.write_text(json.dumps(live))
        scratch.replace(self._plan.path / "live.json")

    # ---- during the run ---------------------------------------------------------------------------
    def _note_lateness(self, seconds: float) -> None:
        self._plan.supervisor.late(seconds, self._scheduler.now())

    def _notify(self, host: int, action: str, record: str | None = None, **fields: object) -> None:
        request: dict[str, object] = {"host": host, "do": action, "fields": fields}
        if record is not None:
            request["record"] = record
        self._medium.send(request)

    def _tick(self) -> None:
        counters = [stats.counters for stats in self._plan.nodes]
        hosts = [
            {
                "epoch": host.epoch,
                "state": host.state(),
                "neighbors": row[NEIGHBORS],
                "published": row[PUBLISHED],
                "delivered": row[DELIVERED],
                "unsent": row[UNSENT],
            }
            for host, row in zip(self._hosts.all, counters, strict=True)
        ]
        progress = {
            "now": self._now(),
            "published": sum(row[PUBLISHED] for row in counters),
            "delivered": sum(row[DELIVERED] for row in counters),
            "hosts": hosts if len(hosts) <= MAX_WATCHED_HOSTS else None,
        }
        self._caller.send(progress, wait=False)  # it may be stopped
        self._scheduler.call_at(self._now() + TICK, self._tick)

    def _supervise(self) -> bool:
        """Run the event loop, and return whether the run ended early. Raises Failed."""
        duration = self._plan.scenario.run.duration
        with selectors.DefaultSelector() as selector:
            readables: tuple[int | HasFileno, ...] = (self._wake, self._caller, self._medium, *self._hosts.exits)
            for readable in (*readables, *self._monitors):
                selector.register(readable, selectors.EVENT_READ)
            while self._now() < duration:
                self._scheduler.advance()
                due = self._scheduler.due()
                assert due is not None, "each tick schedules the next"
                wait = min(due, duration) - self._now()
                ready = {key.fileobj for key, _ in selector.select(max(wait, 0.0))}
                if self._wake in ready:
                    os.read(self._wake, 4096)
                for pid, status in reap():
                    self._hosts.on_status(pid, status)
                for channel in filter(ready.__contains__, self._hosts.exits):
                    self._hosts.on_exit(channel)
                for host in [host for monitor, host in self._monitors.items() if monitor in ready]:
                    self._interfaces.handle_changes(host)
                    self._hosts.interface_changed(host)
                if self._caller in ready:
                    return True
                if self._medium in ready:
                    message = self._medium.receive(REPORT_TIMEOUT)
                    if message and "battery_empty" in message:
                        self._hosts.power_off(message["battery_empty"])
                        continue
                    self._report = self._value_of(message, "report")
                    return self._now() < duration
            self._plan.supervisor.late(self._now() - duration, duration)
        return False

    def _from_medium(self, key: str) -> Any:
        """Return the value of `key` in the medium's next message. Raises Failed if its process died."""
        reply = self._medium.receive(REPORT_TIMEOUT)
        while reply and "battery_empty" in reply:  # in the run's last moment
            reply = self._medium.receive(REPORT_TIMEOUT)
        return self._value_of(reply, key)

    def _value_of(self, reply: dict[str, Any] | None, key: str) -> Any:
        if not reply or key not in reply:
            reason = (reply or {}).get("failed") or ("it does not answer" if reply == {} else "it was killed")
            raise Failed(f"the medium's process ended at {max(self._now(), 0.0):.1f} s: {reason}")
        return reply[key]

    # ---- the end ----------------------------------------------------------------------------------
    def _end(self, early: bool) -> None:
        if self._report is None and early:
            self._medium.send({"end": True})
        self._hosts.check_stalls()
        notes = self._interfaces.notes()
        self._hosts.end(GRACE)
        report = self._from_medium("report") if self._report is None else self._report
        self._medium.close()
        wait_for([self._medium_pid])
        if not early and self._interfaces.none_associated():
            raise Failed("no station joined an access point; check their positions, ranges and keys, and hosts.log")
        measured = self._measurements(report)
        disturbances = [
            *self._hosts.reported_disturbances(),
            *report["disturbances"],
            *self._interfaces.disturbances(),
            *self._internal_losses(report["socket_drops_of"]),
        ]
        plan = self._plan
        reasons = fidelity.violations(measured, plan.scenario.run.fidelity, disturbances, self._processes())
        reasons = reasons or distortion.violations(Path(), plan.scenario, plan.medium, plan.nodes)
        notes = [*report.get("notes", ()), *notes]
        notes = fidelity.truncate(
            [*notes, *self._send_error_notes(), *_capture_notes(measured)], "incidents at hosts", MAX_NOTES
        )
        counts = [stats.counters for stats in self._plan.nodes]
        self._caller.send(
            {
                "ended": report["ended"],
                "disk_full": report.get("disk_full"),
                "fidelity": {"valid": not reasons, "invalid_because": reasons, "notes": notes, **measured},
                "workload": {
                    "published": sum(counters[PUBLISHED] for counters in counts),
                    "delivered": sum(counters[DELIVERED] for counters in counts),
                },
            }
        )

    def _processes(self) -> list[Process]:
        """Return the processes whose lateness is checked individually."""
        plan = self._plan
        nodes = [Process(f"host {host}'s node", stats, host=True) for host, stats in enumerate(plan.nodes)]
        return [
            Process("the medium", plan.medium),
            Process("the run's supervisor, which carries out the faults,", plan.supervisor),
            *nodes,
        ]

    def _internal_losses(self, dropped: list[int]) -> list[str]:
        """Return messages about datagrams lost inside hosts. Stalled hosts are reported elsewhere."""
        messages: list[str] = []
        stall = self._plan.scenario.run.fidelity.stall
        if not self._plan.backend.counts_datagrams:
            return messages
        for host, stats in zip(self._hosts.all, self._plan.nodes, strict=True):
            has_node = self._plan.scenario.hosts.emulates_node(host.number)
            left_unread = stats.worst > stall or host.frozen or host.ended_frozen
            if has_node and host.namespace >= 0 and host.epoch and not left_unread:
                messages += fidelity.internal_losses(
                    f"host {host.number}", stats.counters, host.epoch, dropped[host.number]
                )
        return fidelity.truncate(messages, "hosts lost datagrams, too", fidelity.MAX_REPORTED)

    def _send_error_notes(self) -> list[str]:
        """Return a note if nodes failed to send while their interfaces were up."""
        refused = {
            host: stats.counters[REFUSED]
            for host, stats in enumerate(self._plan.nodes)
            if stats.counters[REFUSED] and not self._interfaces.disturbed(host)
        }
        if not refused:
            return []
        listed = ", ".join(map(str, list(refused)[:MAX_LISTED_HOSTS])) + (
            ", ..." if len(refused) > MAX_LISTED_HOSTS else ""
        )
        return [
            f"kernels refused {sum(refused.values())} datagrams from the nodes of hosts {listed} (a full table of "
            "neighbors, a full queue or a firewall; hosts.log has the first of each): they count as sent"
        ]

    def _measurements(self, report: dict[str, Any]) -> dict[str, Any]:
        """Return the manifest's fidelity table without the verdict."""
        plan = self._plan
        counters = [stats.counters for stats in plan.nodes]
        setup_cpu = self._hosts.creation_cpu + sum(row[SETUP_CPU] for row in counters) * 1e-9
        hosts = self._hosts.cpu_seconds() - report["total_processor"] - setup_cpu
        optional_names = ("ports", "links", "capture_drops")
        optional = {name: report[name] for name in optional_names if report.get(name)}
        return {
            "real_time": True,
            **optional,
            "medium": fidelity.lateness([plan.medium]),
            "positions": fidelity.lateness([plan.positions]),
            "nodes": fidelity.lateness(plan.nodes),
            "latest_node": max(range(plan.hosts), key=lambda host: plan.nodes[host].worst),
            "supervisor": fidelity.lateness([plan.supervisor]),
            "receptions": report["receptions"],
            "socket_drops": report["socket_drops"],
            "tap_drops": report["device_drops"],
            "tap_refused": report["tap_refused"],
            "records_lost": sum(row[RECORDS_LOST] for row in counters),
            "unsent": sum(row[UNSENT] for row in counters),
            "workers": len(self._hosts.workers),
            "medium_priority": report["priority"],
            "medium_processors": round(report["processor"] / max(report["ended"], 1e-3), 3),
            "setting_up_processor_seconds": round(setup_cpu, 3),
            "host_processors": round(max(hosts, 0.0) / max(report["ended"], 1e-3), 3),
        }


def _capture_notes(measured: dict[str, Any]) -> list[str]:
    """Return notes about incomplete captures, which do not invalidate the run."""
    dropped = measured.get("capture_drops")
    return [f"the captures lack {dropped} frames that were not read in time"] if dropped else []

"""The carrier of a network that the user's script has built."""

from collections.abc import Iterable, Mapping

from roamcast import mobility
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.medium.carrier import device_drops
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import foreign_medium
from roamcast.emulation.worlds.mininet.interface_captures import InterfaceCaptures
from roamcast.emulation.worlds.mininet.links import Links, single_hops
from roamcast.emulation.worlds.mininet.script_radios import ScriptRadios
from roamcast.emulation.worlds.mininet.signals import Survey, shadowing, signals
from roamcast.emulation.worlds.mininet.tracks import Tracks
from roamcast.emulation.worlds.mininet.updates import Updates
from roamcast.mobility.io.trace import MOVEMENTS


class ScriptedNetwork:
    """A `Carrier`, and its own `RadioState`. It leaves the frames to a medium that the script has started."""

    def __init__(self, context: CarrierContext) -> None:
        plan = context.plan
        assert plan.network is not None  # made by network.begin
        assert plan.scenario.mininet is not None
        self.air = self
        self.neighborhood = Links(plan.hosts, context.record, plan.churn.late)
        self.receptions = 0
        self._plan = plan
        self._scheduler = context.scheduler
        self._updates = Updates(plan, context.scheduler)
        self._captures = InterfaceCaptures(plan, context.endpoints)
        self._macs = [bytes.fromhex(plan.interface(host).mac) for host in range(plan.hosts)]
        self._unknown: str | None = None  # why the recorded links cannot be trusted
        self._notes: list[str] = [*plan.network.survey["notes"]]
        self._survey: Survey = plan.network.survey
        self._draws = shadowing(len(self._survey["radios"]), plan.scenario.run.seed)
        self._signals = signals(self._survey, self._draws)
        self._radios = None if plan.network.has_medium else ScriptRadios(context, self._signals)
        self._check = foreign_medium.LinkCheck(plan.scenario.names, self._macs, context.scheduler.now)
        self._tracks = Tracks(plan.hosts) if plan.scenario.mininet.attached else None
        if self._tracks is not None:  # it has only the starting positions, which would mislead if the run is killed
            for file in list(plan.path.glob("trace.*")):
                file.unlink()
        for host, own in plan.interfaces.items():
            context.stations.rename(host, own.name)
        self._update_links()

    @property
    def refused(self) -> int:
        return 0 if self._radios is None else self._radios.refused

    def self_check(self, scheduler: RealTimeScheduler) -> None:
        """A script's network has none."""

    def begin(self, epoch: float) -> None:
        self._captures.begin(epoch)
        self._scheduler.call_at(0.0, self._updates.step)
        if self._radios is not None:
            self._radios.begin(epoch)

    def discard(self) -> None:
        if self._radios is not None:
            self._radios.discard()

    def read(self, descriptor: int) -> None:
        if descriptor == self._updates.descriptor:
            self._follow(self._updates.receive())
        elif descriptor in self._captures.hosts:
            self._read_interface(self._captures.hosts[descriptor])
        elif self._radios is not None:
            self._radios.read(descriptor)

    def host_up(self, host: int) -> None:
        self.neighborhood.up(host)
        if self._radios is not None:
            self._radios.switch(host, self._radios.air.host_up, on=True)
            self._updates.started(host)

    def host_leaves(self, host: int) -> None:
        self.neighborhood.down(host)
        if self._radios is not None:
            self._radios.switch(host, self._radios.air.host_leaves, on=False)

    def host_down(self, host: int) -> None:
        self.neighborhood.down(host)
        if self._radios is not None:
            self._radios.switch(host, self._radios.air.host_down, on=False)

    def switch_interface(self, host: int, on: bool) -> None:
        (self.host_up if on else self.host_down)(host)

    def record_traffic(self) -> None:
        if self._radios is not None:
            self._radios.record_traffic()

    def end(self) -> None:
        self._updates.end()
        if self._radios is not None:
            self._radios.end()
        self._captures.end()
        if self._tracks is not None:
            self._write_trace(self._tracks)

    def files(self) -> Iterable[AppendOnlyFile]:
        return [*self._captures.files, *(() if self._radios is None else self._radios.files())]

    def dropped(self, host: int, interface: str) -> int:
        # only the radios show overload: bat0 counts the frames for which it has no route
        devices = self._plan.interface(host).radios or [interface]
        return sum(device_drops(device) + radio.dropped(device) for device in devices)

    def manifest_entries(self) -> Mapping[str, object]:
        """Return the gaps in the captures, and whether the links are known."""
        unknown = self._unknown or self._check.contradiction
        return {
            "capture_drops": self._captures.dropped,
            "links": {"known": unknown is None, "reason": unknown},
            "notes": [*self._updates.notes, *self._notes],
        }

    def _follow(self, survey: Survey) -> None:
        if self._tracks is None:
            self._updates.moved_by_hand(survey)
        else:
            self._tracks.add(self._scheduler.now(), survey["places"])
        if survey != self._survey:
            self._survey = survey
            self._signals = signals(survey, self._draws)
            if self._radios is not None:
                self._radios.follow(self._signals)
        self._update_links()

    def _update_links(self) -> None:
        survey = self._survey
        self._unknown = self._unknown or survey["unknown"]
        if self._radios is not None:
            self.neighborhood.follow(survey["ports"], self._signals.delivery(), self._radios.frequencies.tolist())
            return
        self._unknown = self._unknown or foreign_medium.unknown_links(survey)
        if self._unknown is None:
            delivery = foreign_medium.delivery(self._signals)
            frequencies = [radio["frequency"] for radio in survey["radios"]]
            self.neighborhood.follow(survey["ports"], delivery, frequencies)
            self._check.follow(single_hops(survey["ports"], delivery, frequencies))

    def _read_interface(self, host: int) -> None:
        for frame in self._captures.read(host):
            self.receptions += frame[6:12] != self._macs[host]
            if self._radios is None:
                self._check.on_frame(host, frame, self.neighborhood.of[host])

    def _write_trace(self, tracks: Tracks) -> None:
        """Write the movement that was seen in an attached run."""
        if (movement := tracks.movement(self._plan.scenario.run.duration)) is None:
            self._notes.append(f"the run has no trace and no map: {tracks.error or 'it ended at once'}")
            return
        try:
            mobility.write(movement, self._plan.path / MOVEMENTS)
        except mobility.TraceError as error:
            self._notes.append(f"the run has no trace and no map: {error}")

"""The guarantee of durable subscriptions under random faults, checked against the list of all publications."""

import random
from contextlib import suppress
from copy import deepcopy
from typing import NamedTuple

import pytest

from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.host.control.status import mode_of
from roamcast.node.layers.durable import chain_table
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL
from roamcast.node.layers.durable.stream import MAX_WAIT
from tests.node.support.recovery.durable_world import DurableWorld
from tests.node.support.recovery.silence_oracle import checked_silences
from tests.node.support.strategies.adaptive_world import leave_tree

FILTERS = {"n = 1": {1}, "n = 2": {2}, "n > 3": {4, 5}, "n < 3": {0, 1, 2}, "n exists": set(range(6))}
STEPS = 60
SETTLING_TIME = 45.0  # s
SMALL_LOG = 1500  # bytes


class Publication(NamedTuple):
    time: float
    n: int
    payload: bytes
    lifetime: float | None


class History:
    """Three or four brokers and a device. The faults end with all hosts up and in a row."""

    values = range(6)  # of n, in the events

    def __init__(self, seed):
        rng = self.rng = random.Random(seed)
        self.device = rng.randint(3, 4)
        options = {"seed": seed, "loss": rng.choice([0.0, 0.0, 0.1])}
        for chance, setting in (
            (0.3, {"secret": "emulated"}),
            (0.3, {"backfill_window": 0.0}),
            (0.2, {"log_bytes": SMALL_LOG}),
            (0.1, {"carry": "epidemic", "strategy": "adaptive"}),
        ):
            options |= setting if rng.random() < chance else {}
        self.world = DurableWorld(self.device + 1, [self.device], **options)
        self.hosts = range(self.device + 1)
        self.published = {}  # by event id
        self.subscribed_at = {}  # by host and value of n
        self.withdrawn = set()  # pairs of a host and a value of n that were once subscribed
        self.forgotten = set()  # the incarnations that a restored card lacks, by host and number

    def run(self):
        world = self.world
        world.link(*self.hosts[: self.rng.choice([2, 5])])
        for host in self.rng.sample(self.hosts, 3):
            self.subscribe(host)
        self.disturb()
        self.settle()

    def disturb(self):
        self.take_steps(STEPS, self.weights())

    def take_steps(self, count, weights):
        world = self.world
        for _ in range(count):
            host = self.rng.choice(self.hosts)
            if host in world.brokers:
                self.rng.choices(list(weights), weights.values())[0](host)
            else:
                self.boot(host)
            world.run(self.rng.choices([0.002, 0.05, 1.5, 65.0], [60, 60, 80, 1])[0])

    def weights(self):
        return {
            self.publish: 20,
            self.move: 8,
            self.restart: 3,
            self.disturb_program: 4,
            self.subscribe: 1,
            self.broadcast: 1,
        }

    def boot(self, host):
        self.world.boot(host)

    def boot_all(self):
        for host in self.hosts:
            if host not in self.world.brokers:
                self.boot(host)

    def settle(self):
        world = self.world
        self.boot_all()
        world.link(*self.hosts)
        for program in world.programs.values():
            self.continue_program(program)
        world.run(SETTLING_TIME)

    # ---- steps
    def publish(self, host):
        rng = self.rng
        for _ in range(rng.choice([1, 1, 2, 8])):
            size = rng.choices([0, 200, 5000], [30, 9, 1])[0]
            new = Publication(
                self.world.time, rng.choice(self.values), rng.randbytes(size), rng.choices([None, 5], [19, 1])[0]
            )
            with suppress(StorageUnavailableError):
                self.published[self.world.publish(host, new.n, new.payload, lifetime=new.lifetime)] = new

    def move(self, host):
        for other in self.hosts:
            self.world.unlink(host, other)
            if other != host and self.rng.random() < 0.3:
                self.world.link(host, other)

    def restart(self, host):
        self.publish(host)
        self.world.run(self.rng.choice([0.0, 0.004, 0.02]))  # before, during and after the commit
        self.rng.choice([self.world.crash, self.world.crash, self.world.stop])(host)

    def disturb_program(self, host):
        if (program := self.world.programs.get(host)) is None:
            return
        if program.node is not None and self.rng.random() < 0.5:
            program.kill()
        elif program.node is None or program.is_paused:
            self.continue_program(program)
        else:
            program.is_paused = True

    @staticmethod
    def continue_program(program):
        program.is_paused = False
        if program.node is None:
            program.start()
        program.read()

    def subscribe(self, host):
        if host not in self.world.programs or self.world.programs[host].node is not None:
            text = self.rng.choice(list(FILTERS))
            self.world.subscribe(host, text)
            for n in FILTERS[text]:
                self.subscribed_at.setdefault((host, n), self.world.time)

    def broadcast(self, host):
        if host != self.device:
            leave_tree(self.world.brokers[host])

    # ---- the oracle
    def is_logged(self, event):
        host, epoch, sequence = map(int, event.split("."))
        stored = self.world.brokers[host].durable.log
        return (epoch, sequence) in [stored.position_of(row.key) for row in self.world.disks[host].tables["log"]]

    def has_overflowed(self, event):
        """Return whether a full log has discarded the event. A crash before the commit brings the event back."""
        rank = self.world.rank(event)
        return not self.is_logged(event) or rank <= self.world.discarded.get(rank[0], ())

    def is_gone(self, event):
        """Return whether the event's log has died, or was replaced by an older copy."""
        return False

    def check_safety(self, host, program):
        assert len(set(program.ids)) == len(program.ids), "twice"
        latest = {}
        for event in program.events:
            publication = self.published[event.id]
            assert event.payload == publication.payload
            assert (host, publication.n) in self.subscribed_at.keys() | self.withdrawn, "not subscribed"
            rank = self.world.rank(event.id)
            if rank < latest.get(rank[0], rank):
                assert event.late, f"{event.id} is out of order"
                # A subscriber that was away gets no notice for the events that a restored card lacks.
                if self.is_due(host, event.id) and rank[:2] not in self.forgotten:
                    assert self.world.reasons(program, event.id), f"{event.id} was not reported"
            latest[rank[0]] = max(rank, latest.get(rank[0], rank))

    def is_due(self, host, event):
        time, n, *_ = self.published[event]
        return event in self.world.acknowledged and time > self.subscribed_at.get((host, n), time)

    def check_completeness(self, host, program):
        for event in self.published.keys() - set(program.ids):
            if self.is_due(host, event) and not self.is_gone(event):
                allowed = {"expired"} if self.published[event].lifetime else set()
                if self.world.config.log_bytes == SMALL_LOG and self.has_overflowed(event):
                    allowed.add("overflow")
                    # After a restored card, one notice reaches up to the log's start.
                    if any(restored == self.world.rank(event)[0] for restored, _ in self.forgotten):
                        allowed.add("log_lost")
                assert allowed & self.world.reasons(program, event), f"host {host} lacks {event}"

    def check_messages(self):
        world = self.world
        sent = world.sent()
        hosts = len(self.hosts)
        boots = len(world.incarnations)
        assert sent["HEARTBEAT"] <= 2 * hosts * (hosts * world.time / HEARTBEAT_INTERVAL + 2 * boots)
        assert sent["PUBLISHER_FOUND"] + sent["PUBLISHER_SEARCH"] <= 2 * hosts * world.time
        assert sent["LOG_REQUEST"] + sent["LOG_REPLY"] <= 4 * hosts * len(self.published)
        received = len(world.of_kind("event_received"))
        world.run(HEARTBEAT_INTERVAL)
        # Without the tree, summaries reach further back as they become rarer. An old event that they reveal is new
        # input, and may cause a request.
        if len(world.of_kind("event_received")) > received:
            world.run(world.config.backfill_window)
            sent = world.sent()
            world.run(HEARTBEAT_INTERVAL)
        assert not (world.sent() - sent).keys() & {"LOG_REQUEST", "LOG_REPLY", "PUBLISHER_SEARCH"}, "never settles"


class PiHistory(History):
    """Adds failed commits, power cuts that restart the uptime, and restored cards. One host finally stays down."""

    def __init__(self, seed):
        super().__init__(seed)
        self.images = {}  # by host: a disk, and the number of starts before it was copied
        self.dead = None

    def weights(self):
        return super().weights() | {self.restart: 5, self.fail_commits: 3}

    def fail_commits(self, host):
        self.world.fail_commits(host, self.rng.choice([0.01, 0.5, 5.0]))
        self.publish(host)
        self.world.run(0.002)  # the commit is in progress
        self.publish(host)

    def boot(self, host):
        world = self.world
        if host not in self.images:
            self.images[host] = deepcopy(world.disks[host]), world.epochs[host]
        elif self.rng.random() < 0.5:
            disk, starts = self.images[host]
            world.disks[host] = deepcopy(disk)
            self.forgotten |= {(host, number + 1) for number in range(starts, world.epochs[host])}
        self.rng.choice([world.power_on, world.power_on, world.boot])(host)

    def settle(self):
        world = self.world
        self.dead = self.rng.choice(list(world.brokers) or [None])
        if self.dead is not None:
            self.publish(self.dead)
            world.run(self.rng.choice([0.0, 2.0, HEARTBEAT_INTERVAL]))
            world.crash(self.dead)
            world.programs.pop(self.dead, None)
        self.hosts = [host for host in self.hosts if host != self.dead]
        super().settle()
        # A card restored to an empty log does not know that it was a publisher's, and is silent until its next event.
        for host in sorted({host for host, _ in self.forgotten} - {self.dead}):
            if not world.brokers[host].durable.log.has_published:
                self.publish(host)
        world.run(2 * MAX_WAIT - SETTLING_TIME)

    def check_completeness(self, host, program):
        """Check the events that no log has any more, and then the others."""
        world = self.world
        heartbeat, _ = world.brokers[host].durable._heartbeats.get(self.dead, (None, None))
        announced = () if heartbeat is None else world.rank(f"{self.dead}.{heartbeat.epoch}.{heartbeat.sequence or 0}")
        received = [world.rank(event) for event in program.ids]
        for event in self.published.keys() - set(program.ids):
            rank = world.rank(event)
            if not self.is_gone(event) or not self.is_due(host, event):
                continue
            is_known = any(other[:2] == rank[:2] and other > rank for other in received)
            if rank[:2] not in self.forgotten:
                is_known = is_known or rank <= announced
            elif rank[0] != self.dead:
                is_known = is_known or any(other[:2] == rank[:2] for other in received)
            assert not is_known or world.reasons(program, event), f"host {host} has no notice for {event}"
        super().check_completeness(host, program)

    def is_gone(self, event):
        rank = self.world.rank(event)
        return rank[0] == self.dead or rank[:2] in self.forgotten


class MergeHistory(History):
    """The network splits, and one partition leaves the tree. It later meets the other, which is still on the tree."""

    def disturb(self):
        world = self.world
        in_place = self.weights() | {self.move: 0, self.broadcast: 0}
        cut = self.rng.randrange(1, self.device)
        leaving, staying = self.rng.sample([range(cut), range(cut, self.device)], 2)
        world.link(*self.hosts)
        self.take_steps(STEPS // 4, in_place)
        world.unlink(cut - 1, cut)
        self.boot_all()
        self.broadcast(leaving[0])
        self.take_steps(STEPS // 2, in_place)
        # The steps may have restarted the one partition, or taken the other off the tree.
        self.boot_all()
        for host in leaving:
            self.broadcast(host)
        if self.modes(staying) != {"tree"}:
            for host in staying:
                world.crash(host)
            self.boot_all()
        assert (self.modes(leaving), self.modes(staying)) == ({"broadcast"}, {"tree"})
        for host in self.hosts:
            self.publish(host)
        world.link(cut - 1, cut)
        self.take_steps(STEPS // 4, in_place | {self.restart: 0})

    def settle(self):
        super().settle()
        assert self.modes(range(self.device)) == {"broadcast"}

    def modes(self, hosts):
        return {mode_of(self.world.brokers[host].routing) for host in hosts}


class ManyFiltersHistory(History):
    """Each subscriber has hundreds of filters that hardly compress, and changes them. All leave the tree midway."""

    def __init__(self, seed):
        super().__init__(seed)
        self.values = [self.rng.getrandbits(52) for _ in range(6)]
        self.unpublished = [self.rng.getrandbits(52) for _ in range(500)]

    def weights(self):
        return super().weights() | {self.subscribe: 6, self.broadcast: 0}

    def disturb(self):
        self.take_steps(STEPS // 2, self.weights())
        self.boot_all()
        self.broadcast(self.rng.randrange(self.device))
        self.take_steps(STEPS // 2, self.weights())

    def subscribe(self, host):
        """Add or withdraw some filters. Only the subscriptions that last to the end are owed their events."""
        program = self.world.programs.get(host)
        if program is not None and program.node is None:
            return
        published, unpublished = (3, 250) if program is None else (1, self.rng.choice([0, 5, 150]))
        for n in self.rng.sample(self.values, published) + self.rng.sample(self.unpublished, unpublished):
            if self.subscribed_at.pop((host, n), None) is None:
                program = self.world.subscribe(host, f"n = {n}")
                self.subscribed_at[host, n] = self.world.time
            else:
                program.unsubscribe(f"n = {n}")
                self.withdrawn.add((host, n))


class ChangingHistory(History):
    """Subscribers with short and long waits replace their ranges between events, and at every distance from them.

    Each host's clock is far from the others', and heartbeats have one link, so that most subscribers get hints.
    """

    values = range(24)

    def __init__(self, seed):
        super().__init__(seed)
        self.world.max_waits = {host: self.rng.choice([None, None, 0.0, 2.0]) for host in self.hosts}
        for host in self.hosts:
            self.world.crash(host)
            self.world.power_on(host, uptime=self.rng.choice([0.0, 900.0, 3e7]))

    def weights(self):
        return super().weights() | {self.subscribe: 16, self.publish_many: 1, self.move: 3}

    def publish_many(self, host):
        for _ in range(8):
            self.publish(host)

    def subscribe(self, host):
        """Add or withdraw a few ranges. Only the subscriptions that last to the end are owed their events."""
        program = self.world.programs.get(host)
        if program is not None and program.node is None:
            return
        for low in self.rng.sample(self.values[::2], self.rng.choice([1, 1, 4])):
            text = f"n >= {low} and n < {low + 2}"
            pairs = [(host, low), (host, low + 1)]
            if pairs[0] not in self.subscribed_at:
                program = self.world.subscribe(host, text)
                self.subscribed_at.update(dict.fromkeys(pairs, self.world.time))
            elif len(program.checkpoint.subscriptions) > 1:
                program.unsubscribe(text)
                self.withdrawn.update(pairs)
                for pair in pairs:
                    del self.subscribed_at[pair]
        self.world.run(self.rng.choice([0.0001, 0.05, 0.2]))
        self.publish(self.rng.choice(list(self.world.brokers)))


class ClaimingHistory(ChangingHistory):
    """Every withdrawn range keeps its claim, and a subscriber may be left without any filter."""

    def __init__(self, seed):
        super().__init__(seed)
        self.periods = []  # a host, a value of n, and the start and the end of a subscription to it

    def subscribe(self, host):
        program = self.world.programs.get(host)
        if program is not None and program.node is None:
            return
        for low in self.rng.sample(self.values[::6], self.rng.choice([1, 1, 3])):
            text = f"n >= {low} and n < {low + 6}"
            pairs = [(host, n) for n in range(low, low + 6)]
            if pairs[0] in self.subscribed_at:
                program.unsubscribe(text, keeps_claim=True)
                self.withdrawn.update(pairs)
                self.periods += [(*pair, self.subscribed_at.pop(pair), self.world.time) for pair in pairs]
            else:
                program = self.world.subscribe(host, text)
                self.subscribed_at.update(dict.fromkeys(pairs, self.world.time))
        self.world.run(self.rng.choice([0.0001, 0.05, 0.2]))
        self.publish(self.rng.choice(list(self.world.brokers)))

    def is_due(self, host, event):
        time, n, *_ = self.published[event]
        was_subscribed = any(period[:2] == (host, n) and period[2] < time < period[3] for period in self.periods)
        return super().is_due(host, event) or (was_subscribed and event in self.world.acknowledged)


def check_history(seed, kind=History):
    with checked_silences(lambda: history.world.time):
        history = kind(seed)
        history.run()
    for host, program in history.world.programs.items():
        history.check_safety(host, program)
        history.check_completeness(host, program)
    history.check_messages()


@pytest.mark.seeds(extended=4, expensive=12)
def test_each_event_is_delivered_or_reported(seed):
    check_history(seed)


@pytest.mark.seeds(3, expensive=24)
@pytest.mark.extended
def test_each_event_is_delivered_or_reported_despite_the_faults_of_a_raspberry_pi(seed):
    check_history(seed, PiHistory)


@pytest.mark.seeds(extended=1, expensive=24)
def test_each_event_is_delivered_or_reported_while_filters_change_between_events(seed, monkeypatch):
    monkeypatch.setattr(chain_table, "HEARTBEAT_LINKS", 1)
    check_history(seed, ChangingHistory)


@pytest.mark.seeds(extended=1, expensive=16)
def test_each_event_is_delivered_or_reported_although_its_subscription_has_ended_since(seed):
    check_history(seed, ClaimingHistory)


@pytest.mark.seeds(extended=4, expensive=12)
def test_each_event_is_delivered_or_reported_when_a_partition_on_the_tree_meets_one_that_has_left_it(seed):
    check_history(seed, MergeHistory)


@pytest.mark.seeds(1, expensive=12)
@pytest.mark.extended
def test_each_event_is_delivered_or_reported_to_subscribers_with_hundreds_of_changing_filters(seed):
    check_history(seed, ManyFiltersHistory)

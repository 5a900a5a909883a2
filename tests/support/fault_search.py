"""Seeded random histories of reboots, naps, partitions, short contacts, slow links and full disks, and three rules.

    python -m tests.support.fault_search 0 2000    # prints each seed that breaks a rule

As in FoundationDB's simulation (Zhou et al., SIGMOD 2021, section 4), the faults end, and the network must then recover
in a bounded time. One host may go on sleeping or passing by, so recovery has to fit into its short contacts.
"""

import gc
import random
import sys
import time
from itertools import combinations, pairwise, product

from roamcast.node.storage import PARTS
from tests.support.fault_network import FaultNetwork, Watcher

STEPS = 8
KEYS = "valve", "mode"
LARGE = 60_000  # bytes of an event that takes much of a short contact
BACKLOG = [LARGE] * 6 + [3 * LARGE]  # bytes; the first six events take several contacts, and so does the last alone
SLOW_RATE = 100e3  # bit/s
SLOW_CONTACT = 6.0  # s, which on such links allow for a few round trips over three hops
RECOVERY_TIME = 90.0  # s in a connected network
JAMMED_RECOVERY_TIME = 180.0  # s, where most long frames collide
IDLE_CONTACTS = 5  # in a row that may bring no progress
ABSENCE = 5.1, 6.0  # s between two contacts, which outlast a clean stop and the loss of a neighbor
# Ages tell two writes apart that lie this many seconds apart, and also a write from a boot.
RESOLUTION = 3.0


class BrokenRuleError(AssertionError):
    """`rule` is "arrives", "in order" or "later wins"."""

    def __init__(self, rule, problem):
        super().__init__(f"{rule}: {problem}")
        self.rule = rule


class History:
    """One to three brokers in a row, and at its end a last host, which is a broker or a roaming client."""

    def __init__(self, seed):
        rng = self.rng = random.Random(f"{seed} history")
        hosts = rng.choice([2, 3, 3, 3, 4])
        self.last = hosts - 1
        self.is_slow = rng.random() < 0.15
        # Such a radio needs `time_scale`. Without it, the rules must hold, but a short contact may pass unused.
        self.is_jammed = self.is_slow and seed % 2 == 0
        self.net = FaultNetwork(
            hosts,
            seed,
            roaming=[self.last] if rng.random() < 0.4 else [],
            synchronized=rng.choice([(), (), range(hosts), rng.sample(range(hosts), 2)]),
            rate=SLOW_RATE if self.is_slow else None,
            collides=not self.is_slow or self.is_jammed,
            loss=rng.choice([0.0, 0.0, 0.1]),
        )
        self.row = set(pairwise(range(hosts)))
        # Each history favors other steps (swarm testing: Groce et al., ISSTA 2012).
        usual = {self.publish: 3, self.write: 5, self.move: 3, self.end: 4, self.meet: 1, self.fill_disk: 0.5}
        self.weights = {step: weight * rng.choice([0.2, 1, 3]) for step, weight in usual.items()}
        self.held = {}  # the latest value seen, by host and key
        self.superseded = {}  # a clearly later write with which a host has replaced a value, by that value's id
        self.log = []  # the steps, for the reader of a failure

    def run(self):
        """Raises BrokenRuleError."""
        net = self.net
        rng = self.rng
        net.set_links(rng.choice([self.row, self.row - {max(self.row)}, ()]))
        net.start()
        for host in net.hosts:
            if rng.random() < 0.5:
                net.watch(host)
            if rng.random() < (0.7 if host == self.last else 0.3):
                net.subscribe(host, rng.choice([None, None, 0.0, 2.0]))
        net.run(rng.choice([0.1, 3.0]))
        for _ in range(STEPS):
            self.take_step()
        if rng.random() < 0.15:
            self.contend()
        self.recover()

    def take_step(self):
        net = self.net
        host = self.rng.choice(net.hosts)
        step = self.rng.choices(list(self.weights), self.weights.values())[0] if net.nodes[host] else self.wake
        self.note(step.__name__, host)
        step(host)
        net.run(self.rng.choices([0.002, 0.3, 1.5, 4.0], [2, 3, 3, 2])[0])
        self.watch_values()

    def watch_values(self):
        net = self.net
        for host, key in product(net.hosts, KEYS):
            if net.nodes[host] and (value := net.publications.get(net.value_at(host, key))):
                before = self.held.get((host, key), value)
                if before.time + RESOLUTION < value.time and value.is_confirmed:
                    self.superseded[before.id] = value
                self.held[host, key] = value

    def note(self, *words):
        self.log.append((round(self.net.clock.time, 3), *words))

    # ---- steps
    def publish(self, host):
        for _ in range(self.rng.choice([1, 1, 2, 6])):
            weights = [18, 9, 12 if self.is_jammed else 2, 1]  # Only long frames jam a channel.
            size = self.rng.choices([0, 200, 3000, 3000 if self.is_slow else LARGE], weights)[0]
            self.net.publish(host, size=size, is_wanted=self.rng.random() < 0.8)

    def write(self, host):
        key = self.rng.choices(KEYS, [4, 1])[0]
        for _ in range(self.rng.choice([1, 1, 2])):
            self.note(self.net.publish(host, key, size=self.rng.choices([0, 3000], [9, 1])[0]))

    def move(self, host):
        links = {link for link in self.net.links if host not in link}
        links |= {link for link in combinations(self.net.hosts, 2) if host in link and self.rng.random() < 0.3}
        self.note(sorted(links))
        self.net.set_links(links)

    def meet(self, host):
        before = self.net.links
        self.net.set_links(before | {link for link in combinations(self.net.hosts, 2) if host in link})
        self.net.run(self.rng.choice([0.3, 0.7, 1.5]))
        self.net.set_links(before)

    def end(self, host):
        self.rng.choice([self.publish, self.write, lambda host: None])(host)
        self.net.run(self.rng.choice([0.0, 0.004, 0.02, 1.2]))  # before, during and after the commits
        self.net.end(host, *self.draw_end())
        if self.rng.random() < 0.6:
            self.net.run(self.rng.choice([0.1, 2.0]))
            self.note("wake", host)
            self.wake(host)

    def draw_end(self):
        how = self.rng.choice(["crash", "crash", "stop"]), self.rng.random() < 0.7
        self.note(how)
        return how

    def contend(self):
        """Let hosts write one key, hear of it, and be off, in any order. Some then have evidence that others lack."""
        net = self.net
        for _ in range(STEPS):
            host = self.rng.choice(net.hosts)
            self.note("contend", host)
            if net.nodes[host] is None:
                self.wake(host)
            elif self.rng.random() < 0.5:
                self.note(net.publish(host, KEYS[0]))
            elif self.rng.random() < 0.5:
                net.end(host, *self.draw_end())
            net.set_links(link for link in combinations(net.hosts, 2) if self.rng.random() < 0.3)
            net.run(RESOLUTION + 0.5)
            self.watch_values()

    def wake(self, host):
        self.net.start(host)

    def fill_disk(self, host):
        disk = self.net.sim.disks[host]
        disk.is_full = True
        self.net.clock.call_at(
            self.net.clock.time + self.rng.choice([0.5, 8.0]), lambda: setattr(disk, "is_full", False)
        )

    # ---- the end of the faults
    def recover(self):
        net = self.net
        rng = self.rng
        net.start()
        for disk in net.sim.disks:
            disk.is_full = False
        if rng.random() < 0.6:  # a write that the uptimes can tell from all others
            net.run(RESOLUTION + 0.5)
            self.write(rng.choice(net.hosts))
            net.run(rng.choice([0.1, RESOLUTION]))
        ending = rng.choice([None, None, self.sleep, self.pass_by])
        if ending is not None:
            self.note(ending.__name__)
            net.set_links(self.row)
            self.recover_in_contacts(ending())
        self.note("connect")
        net.set_links(self.row)
        net.start()
        allowed = JAMMED_RECOVERY_TIME if self.is_jammed else RECOVERY_TIME
        net.run_until(lambda: not self.missing_events() and not self.wrong_values(), allowed)
        self.check(self.missing_events)
        self.check(self.disorder)
        self.check(self.wrong_values)
        self.check(self.unserved_subscribers)

    def recover_in_contacts(self, contacts):
        """Take contacts until no event is missing, or they bring neither events nor parts of one."""
        most = None
        idle = 0
        for _ in contacts:
            missing = len(self.missing_events())
            parts = [row.data for disk in self.net.sim.disks for row in disk.tables[PARTS]]
            progress = -missing, sum(map(len, parts))
            idle = 0 if most is None or progress > most else idle + 1
            most = max(progress, most or progress)
            if not missing or idle == IDLE_CONTACTS:
                break
        if not self.is_jammed:
            self.check(self.missing_events)

    def sleep(self):
        """Let the last host be awake for half a second at a time, and sometimes face a backlog that takes longer."""
        net = self.net
        how = self.draw_end()
        net.end(self.last, *how)
        self.publish(0)
        if not self.is_slow and self.rng.random() < 0.2:
            for size in BACKLOG:
                net.publish(0, size=size)
        while True:
            net.run(self.rng.uniform(*ABSENCE))
            net.start(self.last)
            net.run(SLOW_CONTACT if self.is_slow else 0.5)
            yield
            net.end(self.last, *how)

    def pass_by(self):
        """Let the last host be in range for little more than the beacons take to find a neighbor."""
        net = self.net
        apart = self.row - {max(self.row)}
        net.set_links(apart)
        self.publish(self.rng.choice([0, self.last]))
        while True:
            net.run(self.rng.uniform(*ABSENCE))
            net.set_links(self.row)
            net.run(SLOW_CONTACT if self.is_slow else 1.5)
            yield
            net.set_links(apart)

    # ---- the rules; each method returns what breaks its rule
    def check(self, rule):
        if problems := rule():
            names = {self.missing_events: "arrives", self.disorder: "in order"}
            raise BrokenRuleError(names.get(rule, "later wins"), problems[0])

    def missing_events(self):
        """Every publisher returns with its log, so only a replaced value may stay away, with its notice."""
        net = self.net
        problems = []
        for host, reader in net.readers.items():
            received = {delivery.id for delivery in reader.deliveries} | reader.stored
            for event in net.publications.values():
                is_owed = event.is_confirmed and event.is_wanted and event.time > reader.since
                if is_owed and event.id not in received and not self.is_reported_as_replaced(reader, event):
                    problems.append(f"host {host} lacks {event}")
        return problems

    def is_reported_as_replaced(self, reader, event):
        rank = self.net.rank
        notices = (gap for gap in reader.gaps if gap.reason == "replaced")
        return event.key and any(rank(gap.after) < rank(event.id) < rank(gap.before) for gap in notices)

    def disorder(self):
        """Only a power cut, which sets the cursors back, may bring events again."""
        problems = []
        for host, reader in self.net.readers.items():
            latest = {}
            seen = set()
            for event, is_late, power_cuts in reader.deliveries:
                rank = self.net.rank(event)
                source = rank[0], power_cuts
                if (event, power_cuts) in seen:
                    problems.append(f"host {host} got {event} twice")
                elif rank < latest.get(source, rank) and not is_late:
                    problems.append(f"host {host} got {event} after a later one, and unmarked")
                seen.add((event, power_cuts))
                latest[source] = max(rank, latest.get(source, rank))
        return problems

    def wrong_values(self):
        net = self.net
        problems = []
        for key in KEYS:
            writes = [event for event in net.publications.values() if event.key == key]
            value = net.value_at(0, key)
            held = {f"broker {host}": net.value_at(host, key) for host in net.hosts if host not in net.roaming}
            held |= {f"watcher {host}": watcher.values.get(key) for host, watcher in net.watchers.items()}
            problems += [
                f"{name} has {key} = {own}, and broker 0 {value}" for name, own in held.items() if own != value
            ]
            if value is None:
                problems += [f"nobody has {write}" for write in writes if write.is_confirmed]
                continue
            if value in self.superseded:
                problems.append(f"{net.publications[value]} has returned after {self.superseded[value]}")
            if writes[-1].id != value and all(self.can_tell(earlier, writes[-1]) for earlier in writes[:-1]):
                problems += [f"{net.publications[value]} wins over {writes[-1]}"] * writes[-1].is_confirmed
            for host, reader in net.readers.items():
                # A publisher's log can tell a reader of a later write that the brokers have no evidence for.
                own = net.publications.get(reader.values.get(key))
                if own is None or own.time < net.publications[value].time:
                    problems.append(f"reader {host} has {own}, and broker 0 {net.publications[value]}")
        return problems

    def can_tell(self, earlier, later):
        """Return whether any host that holds the earlier write has evidence that the other is later."""
        net = self.net
        if net.rank(earlier.id)[:2] == net.rank(later.id)[:2]:
            return True
        if later.time - earlier.time < RESOLUTION:
            return False
        have_dates = earlier.host in net.synchronized and later.host in net.synchronized
        return have_dates or all(boot < later.time - RESOLUTION for boot in net.boots)

    def unserved_subscribers(self):
        """Two subscribers that start one after the other on the last host must each get every value."""
        net = self.net
        for name in ("first", "second"):
            watcher = Watcher(net.nodes[self.last], name)

            def values():
                return {key: value for key in KEYS if (value := net.value_at(0, key))}

            net.run_until(lambda watcher=watcher: watcher.values == values(), RECOVERY_TIME, step=0.25)
            if watcher.values != values():
                return [f"the {name} subscriber has {watcher.values}, and broker 0 {values()}"]
        return []


def broken_rule(seed):
    """Return the error of a seed's history, or None."""
    try:
        History(seed).run()
    except BrokenRuleError as error:
        return error
    return None


if __name__ == "__main__":
    seeds = range(*map(int, sys.argv[1:]))
    failures = 0
    gc.freeze()
    gc.set_threshold(100_000)
    for seed in seeds:
        if error := broken_rule(seed):
            failures += 1
            print(seed, error, flush=True)
    print(f"{failures} of {len(seeds)} histories broke a rule, in {time.process_time():.0f} CPU s")
    sys.exit(bool(failures))

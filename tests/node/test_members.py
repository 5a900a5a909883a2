"""What a member can do with filters: it displaces nobody's subscriptions, and no input makes a broker work for long."""

from __future__ import annotations

from itertools import count, islice
from random import Random

import pytest
import trio
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.client import Client
from roamcast.node.control import Control
from roamcast.node.filters import Constraint, Filter, covers, mergers, merging, overlaps, parse
from roamcast.node.filters.candidates import Candidates
from roamcast.node.ids import LinkId
from roamcast.node.roaming import shares
from roamcast.node.routing import advertised, backlog, comparing
from roamcast.node.routing.advertised import AdvertisedForwarding
from roamcast.node.routing.comparing import dominates
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.leases import Leases
from roamcast.node.routing.summary import Summary
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, MAX_TOLD_BYTES, SubscriptionTable, digest_of, parts
from roamcast.node.routing.told import UMBRELLA, Told
from tests.bench import members_leased
from tests.node import healing, roaming_world, test_leases
from tests.node.filter_strategies import filters
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import APP
from tests.node.tree_world import Env, TreeWorld

HONEST = parse('kind = "alarm"')


def low_hashes(number):
    """Filters that sort before the honest one."""
    return list(islice((one for n in count() if (one := parse(f"n = {n}")).hash < HONEST.hash), number))


# ---- room ----------------------------------------------------------------------------------------------
def test_four_devices_with_chosen_hashes_displace_nobody_and_are_told():
    world = roaming_world.World(2, devices=5, delay=0.002)
    world.run(5.0)
    nodes, denied, junk = world.sim.brokers, [], low_hashes(4096)
    nodes[0].subscribe(APP, HONEST)
    for device in range(2, 6):
        nodes[device].on_denied = lambda client, wanted: denied.append(wanted)
        for wanted in junk[(device - 2) * 1024 :][:1024]:
            nodes[device].subscribe(APP, wanted)
        world.hear(device, [0])
    world.run(6.0)
    nodes[6].subscribe(APP, 'kind = "late"')
    world.hear(6, [0])
    world.run(4.0)
    nodes[0].routing.send_snapshot(next(iter(nodes[0].routing.links)))
    world.run(2.0)
    nodes[1].publish(APP, {"kind": "alarm"})
    nodes[1].publish(APP, {"kind": "late"})
    world.run(1.0)
    assert len(world.delivered[0]) == len(world.delivered[6]) == 1
    held = {key for session in nodes[0].sessions.of.values() for key in session.filters}
    assert len(held) == shares.POOL + 4 * shares.OWN + 1
    assert sorted(one.hash for one in denied) == sorted({one.hash for one in junk} - held)


def test_a_program_on_a_device_hears_of_the_refusal(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(shares, "POOL", 0)
    world = roaming_world.World(1, devices=1)
    world.hear(1, [0])
    world.run(5.0)
    control = Control(tmp_path / "node.sock", world.sim.brokers[1], lambda: world.run(0.2))

    def program():
        with Client(tmp_path / "node.sock") as client:
            for number in range(shares.OWN + 1):
                client.subscribe(f"x = {number}")
            client.publish({"kind": "time passes"})
            return client.denied

    async def both():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            denied = await trio.to_thread.run_sync(program)
            nursery.cancel_scope.cancel()
        control.close()
        return denied

    assert trio.run(both) == [f"x = {shares.OWN}"]
    assert f"subscription x = {shares.OWN}: the broker has no room" in caplog.text


def test_a_device_that_leaves_gives_its_room_back():
    pool, large = shares.Shares(), [parse(f'x = "{n:01000}"') for n in range(200)]
    taken = [one for one in large if pool.take(1, one) is None]
    assert 0 < len(taken) < len(large) and pool.take(1, large[-1]) == ("bytes of pooled filters", shares.POOL_BYTES)
    assert pool.take(2, HONEST) is None
    for one in taken:
        pool.give_back(1, one)
    assert all(pool.take(3, one) is None for one in taken)


def test_a_full_link_of_a_member_displaces_nobody_not_even_through_a_snapshot():
    world = TreeWorld(3, edges=[(0, 1), (1, 2)])
    _, middle, far = world.cores
    inward, onward = sorted(world.links.values())
    middle.attach("c")
    middle.clients.subscribe("c", HONEST)
    junk = low_hashes(MAX_FILTERS_PER_LINK)
    for part in parts(junk):
        middle.receive(inward, wire.Sub(part, None))
    middle.clients.subscribe("c", 'kind = "late"')
    middle.routing.send_snapshot(onward)
    world.settle()
    table = far.routing.table
    assert HONEST.hash in table.filters_of(onward) and table.match({"kind": "late"})[0] == [onward]
    assert not far.env.records and table.digest(onward) == middle.routing.links[onward].digest
    middle.receive(inward, wire.Unsub(tuple(one.hash for one in junk[:96])))
    world.settle()
    assert table.filters_of(onward).keys() == {key for key, _ in middle.routing.table}


def test_large_filters_do_not_overflow_the_channel_of_a_new_link():
    world = RadioWorld(2)
    got = []
    for client in "ab":
        world.brokers[0].attach(client, got.append)
        for number in range(200):
            world.brokers[0].subscribe(client, f'{client} = "{number:01000}"')
    world.link(0, 1)
    world.run(12.0)
    world.brokers[1].attach("p", got.append)
    world.brokers[1].publish("p", {"b": f"{199:01000}"})
    world.run(1.0)
    assert len(got) == 1 and not world.of_kind("queue_overflow")


# ---- work ----------------------------------------------------------------------------------------------
EDGES = [("<", ""), ("<=", ""), ("!=", True), (">=", 1.7976931348623157e308), ("=", 1.7976931348623157e308), (">", 0)]
EDGES += [("<=", -1.7976931348623157e308), (">=", -1.7976931348623157e308), ("<", 1), ("=", ""), ("=", False)]
EDGE_FILTERS = [Filter([Constraint("a", op, [value])]) for op, value in EDGES]


@settings(max_examples=40)
@given(st.lists(filters(), max_size=12), st.integers(0, 3))
def test_the_index_misses_no_cover(drawn, gone):
    index, all_of = Candidates(), list(dict.fromkeys(drawn + EDGE_FILTERS))
    for one in all_of:
        index.add(one)
    for one in all_of[:gone]:
        index.discard(one)
    there = all_of[gone:]
    for one in all_of:
        assert [f for f in index.wider(one)[0] if covers(f, one)] == [f for f in there if covers(f, one)]
        assert [g for g in index.narrower(one)[0] if covers(one, g)] == [g for g in there if covers(one, g)]


@pytest.fixture
def compared(monkeypatch):
    """Grows by one with each comparison of two filters."""
    calls = []
    for module, name in (comparing, "covers"), (advertised, "overlaps"), (merging, "merge"):
        real = getattr(module, name)
        monkeypatch.setattr(module, name, lambda f, g, real=real: calls.append(None) or real(f, g))
    return calls


@pytest.mark.parametrize("text", ["x = {0}", 'x contains "{0:04}"'])
@pytest.mark.parametrize("setting", ["covering", "merging", "advertisements"])
def test_no_input_compares_more_than_the_budget_allows(setting, text, compared):
    ads = setting == "advertisements"
    strategy = AdvertisedForwarding if ads else SubscriptionForwarding
    world = TreeWorld(3, "identity" if ads else setting, edges=[(0, 1), (0, 2)], strategy=strategy)
    core, (member, other) = world.cores[0], sorted(world.links.values())
    wide, narrow = parse("x exists"), [parse(text.format(number)) for number in range(1024)]
    inputs = [(member, wire.Sub(part, None)) for part in parts([wide, *narrow])]
    inputs += [(other, wire.Adv(part)) for part in parts(narrow[:128]) if ads]
    inputs += [(member, wire.Unsub((wide.hash,))), (member, wire.Unsub(tuple(one.hash for one in narrow[:96])))]
    inputs += [(other, wire.Unadv(tuple(one.hash for one in narrow[:96])))] * ads
    actions = [lambda given=given: core.receive(*given) for given in inputs]
    actions += [lambda: core.routing.add_link(LinkId.between(0, 9, 9)), lambda: core.routing.remove_link(member)]
    most = 0
    for action in actions:
        for step in (action, lambda: core.timers and core.timers[0].run()):
            core.env.time += backlog.PAUSE
            compared.clear()
            step()
            most = max(most, len(compared))
    assert 0 < most <= backlog.STEPS // 3


@pytest.mark.parametrize("text", ["x = {0}", "x > {0} and x < {0}.5", 'kind = "a" and x = {0}'])
def test_one_change_among_many_usual_filters_needs_no_umbrella(text, compared):
    world = TreeWorld(2, "covering", edges=[(0, 1)])
    core = world.cores[0]
    core.attach("c")
    for number in range(500):
        core.env.time += 0.001
        core.clients.subscribe("c", text.format(number))
        world.cores[1].counts = {link: [0, sent] for link, (sent, _) in core.counts.items()}  # the far end keeps up
    core.clients.unsubscribe("c", text.format(7))
    assert len(core.sent) == 501 and len(compared) < 1500 and not core.timers


# ---- slices lose nothing ---------------------------------------------------------------------------------
TEXTS = ["*", "x exists", "x > 2", "x > 5", "x < 4", "y = 1", "x > 2 and y = 1", *(f"x = {n}" for n in range(9))]
EVENTS = [{"x": x, "y": y} for x in range(9) for y in (0, 1)] + [{"z": 1}]


def history(seed, forwarding, ads, limit, snapshots=False):
    """One broker between three links. After each message, the far ends must attract all that the others want."""
    chance = Random(seed)
    strategy = AdvertisedForwarding if ads else SubscriptionForwarding
    world = TreeWorld(4, forwarding, edges=[(0, 1), (0, 2), (0, 3)], strategy=strategy)
    core, links, pool = world.cores[0], sorted(world.links.values()), [parse(text) for text in TEXTS]
    routing, held = core.routing, {link: {} for link in links}

    def offers(link):
        return list(routing.advertisements.table.filters_of(link).values()) if ads else [UMBRELLA]

    def wanted(link):
        others = {one for hop in links if hop != link for one in routing.table.filters_of(hop).values()}
        return {one for one in others if any(overlaps(one, offered) for offered in offers(link))}

    def attracted(link, some):
        possible = [(n, event) for n, event in enumerate(EVENTS) if any(one.matches(event) for one in offers(link))]
        return {n for n, event in possible if any(one.matches(event) for one in some)}

    def check():
        sent, core.sent = core.sent, []
        for link in links:
            needed = attracted(link, wanted(link))
            for message in (message for to, message in sent if link in to):
                if type(message) is wire.Sub:
                    held[link] |= {one.hash: one for one in message.filters}
                    assert len(held[link]) <= limit, seed
                elif type(message) is wire.Unsub:
                    for key in message.filters:
                        del held[link][key]
                    assert needed <= attracted(link, held[link].values()), seed
            assert needed <= attracted(link, held[link].values()), seed
            assert routing.links[link].digest == digest_of(held[link]), seed

    def one_slice():
        core.env.time += backlog.PAUSE
        core.timers[0].run()
        check()

    def snapshot(link, some, of_ads):
        table, kind = (routing.advertisements.table, wire.AdvSnapshot) if of_ads else (routing.table, wire.Snapshot)
        for number, one in enumerate(some):
            core.receive(link, kind(number, False, (one,)))
            check()
            if core.timers and chance.random() < 0.3:
                one_slice()
        if chance.random() < 0.8:  # else whatever comes next voids it
            core.receive(link, kind(len(some), True, ()))
            assert set(table.filters_of(link).values()) == set(some), seed
            assert table.digest(link) == digest_of(one.hash for one in some), seed

    for _ in range(40):
        link, some = chance.choice(links), tuple(chance.sample(pool[chance.random() < 0.7 :], chance.randint(1, 4)))
        keys = tuple(one.hash for one in some)
        core.env.time += chance.choice([0, 0.001])
        if chance.random() < 0.05:
            routing.remove_link(link)
            assert not any(link in routing.table.match(event)[0] for event in EVENTS), seed
            new = links[links.index(link)] = link._replace(nonce=link.nonce + chance.choice([0, 100]))
            held[new] = {}
            routing.add_link(new)
        elif snapshots and chance.random() < 0.4:
            snapshot(link, chance.sample(pool, chance.randint(0, 8)), ads and chance.random() < 0.5)
        else:
            messages = [wire.Sub(some, None), wire.Unsub(keys), wire.Adv(some[:1]), wire.Unadv(keys)]
            core.receive(link, chance.choice(messages[: 4 if ads else 2]))
        check()
        while core.timers and chance.random() < 0.7:
            one_slice()
    for _ in range(2000):
        if core.timers:
            one_slice()
    assert not routing.table.leaving, seed
    assert not core.timers and set(routing.table.by_hop()) <= set(links), seed
    for link in links:
        right = wanted(link)
        if forwarding != "identity":
            right = {one for one in right if not any(dominates(other, one) for other in right)}
        if len(right - {UMBRELLA}) < limit:
            assert set(held[link].values()) == (set(mergers(right)) if forwarding == "merging" else right), seed


@pytest.mark.parametrize("merges", [False, True])
def test_a_leased_summary_covers_everything_between_slices_and_is_minimal_at_rest(merges, monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 30)
    pool = [parse(text) for text in TEXTS]
    for seed in range(100):
        chance, env, there = Random(seed), Env([]), set()
        summary = Summary(merges, backlog.Budget(env), backlog.Budget(env))
        for turn in range(200):
            env.time += backlog.PAUSE
            flipped = chance.sample(pool, chance.randrange(4) if turn < 30 else 0)
            there ^= set(flipped)
            summary.update({one.hash: one if one in there else None for one in flipped})
            summary.advance()
            if turn < 30:
                standing = {one: summary.merger[summary.widest[one.hash].hash].hash for one in there}
                assert all(covers(summary.filters[key], one) for one, key in standing.items()), seed
        widest = {g for g in there if not any(dominates(f, g) for f in there)}
        assert not summary.is_behind() and set(summary.filters.values()) == set(mergers(widest) if merges else widest)


@pytest.mark.parametrize("limit", [4, 4096])
@pytest.mark.parametrize("ads", [False, True])
@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_slices_lose_no_event_and_end_at_the_oracle(forwarding, ads, limit, monkeypatch):
    for module in ("told", "merged"):
        monkeypatch.setattr(f"roamcast.node.routing.{module}.MAX_FILTERS_PER_LINK", limit)
    for many in ("MANY_TO_TELL", "MANY_TO_REMOVE"):
        monkeypatch.setattr(f"roamcast.node.routing.forwarding.{many}", 3)
    for seed in range(12):
        monkeypatch.setattr(backlog, "STEPS", (15, 60, 300)[seed % 3])
        history(seed, forwarding, ads, limit)


@pytest.mark.parametrize("ads", [False, True])
@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_snapshots_in_slices_lose_no_event_and_end_at_the_oracle(forwarding, ads, monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.resync.GATHERED", 30)
    for seed in range(6):
        monkeypatch.setattr(backlog, "STEPS", (15, 60, 300)[seed % 3])
        history(seed, forwarding, ads, MAX_FILTERS_PER_LINK, snapshots=True)


# ---- leases --------------------------------------------------------------------------------------------
each_leased = pytest.mark.parametrize(("forwarding", "variant"), healing.ALGORITHMS[1:])


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_a_member_that_fills_a_link_with_leases_keeps_no_subscription_out(forwarding):
    world = test_leases.chain(3, forwarding=forwarding, lease=1.5)
    _, middle, far = world.cores
    junk = [wire.Sub(part, None) for part in parts(parse(f"n{n} = 1") for n in range(MAX_FILTERS_PER_LINK))]
    for period in range(4):  # longer than an umbrella would last without renewals
        for message in junk:
            middle.receive(middle.neighbors[0], message)
        if not period:
            middle.subscribe("late", test_leases.ONE)
            world.run(healing.SLOW)
        assert not test_leases.lost_events(world, 2, healing.REFRESH - 0.2)
    assert UMBRELLA.hash in far.routing.table.filters_of(far.neighbors[1])
    assert not far.drops and not far.records and [kind for kind, _ in middle.records] == ["refused"]
    assert not test_leases.lost_events(world, 2, world.bound + 2)
    world.stays_right(1)


@each_leased
def test_the_leased_umbrella_goes_as_soon_as_there_is_room(forwarding, variant, monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", 3)
    world = test_leases.chain(2, forwarding=forwarding, variant=variant, lease=100.0)
    near, far = world.cores
    near.routing.rounds.set(0)
    wanted = [parse(f"{name} = 1") for name in "abc"]
    for one in wanted:
        near.subscribe("a", one, phase=0)
    world.run(0.1)
    assert set(far.routing.table.distinct()) == {*wanted[:2], UMBRELLA}
    near.unsubscribe("a", wanted[0])
    world.run(0.1)
    world.stays_right(1)


@pytest.mark.parametrize("limit", [4, 5])
def test_the_umbrella_goes_although_a_fault_marks_a_waiting_lease_as_told(limit, monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", 3)
    world = test_leases.chain(2)
    near = world.cores[0]
    for name in "abc":
        near.subscribe("a", parse(f"{name} = 1"))
    (told,) = near.routing.links.values()
    told.filters |= told.excess
    monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", limit)
    world.run(world.bound)
    world.stays_right(1)


@pytest.fixture
def cramped(monkeypatch):
    """Links with room for two filters and the umbrella, and slices of a few steps."""
    monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", 3)
    monkeypatch.setattr(backlog, "STEPS", 40)


@each_leased
@test_leases.histories(15, 500)
def test_neither_slices_nor_full_links_cost_a_lease_its_events(forwarding, variant, count, cramped):
    for seed in range(count):
        test_leases.untouched_history(seed, faults=False, forwarding=forwarding, variant=variant, lease=1.6)


@each_leased
@test_leases.histories(15, 500)
def test_damage_heals_in_slices_and_under_umbrellas(forwarding, variant, count, cramped, monkeypatch):
    """The bound is that of a hop delay which includes the slices. Room comes back with the last fault."""
    for seed in range(count):
        monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", 3)
        world = healing.drawn(seed, forwarding=forwarding, variant=variant, hop_delay_max=0.4)
        for _ in range(8):
            world.run(world.chance.choice((0, backlog.PAUSE, healing.REFRESH)) * world.chance.random())
            faults = [world.corrupt, world.add_entry, world.garble, world.tamper]
            world.happen([*faults, world.toggle_subscription, world.toggle_subscription, world.exchange_link])
        monkeypatch.setattr("roamcast.node.routing.told.MAX_FILTERS_PER_LINK", MAX_FILTERS_PER_LINK)
        world.run(world.bound)
        world.stays_right(world.config.lease)


@pytest.mark.parametrize(("forwarding", "window"), [("identity", 0.0), ("covering", 10.0)])
def test_a_new_link_gets_the_events_of_leases_that_it_has_not_been_told_yet(forwarding, window):
    world = test_leases.chain(2, forwarding=forwarding, replay_window=window, lease=5.0)
    world.cut(1)
    for x in range(1000):
        world.cores[1].subscribe("a", parse(f"x = {x}"), phase=0)
    world.run(0.2)
    missed, due = world.publish(0, 999), set()
    world.delay = lambda: 0.0
    world.join(0, 1)
    for x, wait in (998, 0), (997, 1.5 * backlog.PAUSE):
        world.run(wait)
        due |= world.publish(0, x)
    assert len(world.cores[0].routing.table) < 900
    world.run(0.7)
    assert [world.delivered[one] for one in [*missed, *due]] == [bool(window), 1, 1]
    world.stays_right(0)


@pytest.mark.parametrize("strategy", ["leased", "wrapped", "colored"])
def test_a_refresh_in_slices_renews_all_but_what_is_withdrawn_meanwhile(strategy):
    hub = members_leased.Hub(strategy, "identity", float)
    routing, own = hub.routing, [("c", parse(f"x = {n}")) for n in range(300)]
    table = routing.table if strategy == "leased" else routing.tables[-1].inner.table
    routing.refresh(own)
    assert 0 < len(table) < 299
    routing.unsubscribe("c", own.pop()[1].hash)
    routing.subscribe("c", HONEST)
    assert table.is_local(HONEST.hash)
    hub.run(0.1)
    assert set(table.distinct()) == {HONEST, *(one for _, one in own)}


def test_a_very_large_refresh_and_a_link_lost_in_three_tables_leave_all_changes_to_slices():
    hub, many = members_leased.Hub("colored", "identity", float), [parse(f"x = {n}") for n in range(1025)]
    tables = [one.inner.table for one in hub.routing.tables]
    for one in hub.routing.tables:
        one.inner.subscribed(hub.links[0], many[:300], None)
    hub.routing.remove_link(hub.links[0])
    hub.routing.refresh(("c", one) for one in many)
    assert list(map(len, tables)) == [300] * 3 and not tables[-1].filters_of("c")
    hub.run(1.0)
    assert list(map(len, tables)) == [0, 0, len(many)]


def test_a_lease_that_is_renewed_while_it_waits_for_its_removal_stays(cramped):
    world = test_leases.chain(1)
    routing, wanted = world.cores[0].routing, [parse(f"x = {n}") for n in range(20)]
    routing.clock.set(0)
    for one in wanted:
        routing.subscribe("a", one)
    world.run(2 * world.config.lease + healing.EPSILON)
    assert 10 < len(routing.table) < 20
    routing.subscribe("a", wanted[-1])
    world.run(0.5)
    assert routing.table.distinct() == wanted[-1:]


@pytest.mark.parametrize(
    ("strategy", "forwarding"),
    [("leased", "identity"), ("leased", "covering"), ("leased", "merging"), ("wrapped", "identity")],
)
def test_no_input_or_timer_takes_a_pass_over_the_leases(strategy, forwarding, compared, monkeypatch):
    """Counts what is compared, entered, removed, looked up and sent. One message takes up to 96 of each per link."""
    monkeypatch.setattr(backlog, "STEPS", 400)
    for owner, name in (SubscriptionTable, "add"), (SubscriptionTable, "remove"), (Leases, "wanted"):
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *given, real=real: compared.append(None) or real(*given))

    def transmit(hub, link, receiver, message):
        compared.extend(getattr(getattr(message, "message", message), "filters", ()))

    monkeypatch.setattr(members_leased.Hub, "transmit", transmit)
    most = members_leased.attack(strategy, forwarding, [parse(f"x = {n}") for n in range(1500)], compared.__len__)
    assert "slice" in most and max(most.values()) < 1000, most


def test_long_filters_fill_a_link_by_their_bytes():
    told = Told()
    for number in range(300):
        if told.has_room(wanted := parse(f'x = "{number:01000}"')):
            told.tell(wanted.hash, wanted, 0.0, None)
    assert MAX_TOLD_BYTES - 2000 < told.bytes <= MAX_TOLD_BYTES

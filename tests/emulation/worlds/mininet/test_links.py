"""A host has a link to another exactly if its frames can get there without the help of a third node."""

import random

import numpy as np
import pytest

from roamcast.emulation.worlds.mininet.links import Links
from tests.support.surveys import port

HOSTS = 5


def random_ports(draw):
    """Return the ports of hosts, access points and switches, with radios of all kinds and some cables."""
    ports = []

    def add_radio(kind, host, **more):
        number = sum(one["radio"] is not None for one in ports)
        ports.append(port(kind, host, number, cell=draw.choice("aab"), **more))

    bridges = ["ap0", "ap1", "switch"]
    for host in range(HOSTS):
        add_radio(draw.choice(["adhoc", "adhoc", "mesh", "mesh", "client"]), host, used=draw.random() < 0.9)
    for bridge in bridges[:2]:
        add_radio("access_point", None, bridge=bridge, isolated=draw.random() < 0.3, forwards=draw.random() < 0.7)
        if draw.random() < 0.3:
            add_radio("mesh", None, bridge=bridge)
    for _ in range(draw.randrange(5)):
        ends = [draw.choice([*bridges, *bridges, *range(HOSTS)]) for _ in range(2)]
        peers = [len(ports) + 1, len(ports)] if draw.random() < 0.8 else [None, None]
        for end, peer in zip(ends, peers):
            if end in bridges:
                ports.append(port("cable", bridge=end, peer=peer, isolated=draw.random() < 0.3))
            else:
                ports.append(port("cable", end, peer=peer))
    return ports


def flood(sender, ports, delivery, frequencies, down, least):
    """Follow a broadcast from port to port, over the hops that deliver at least the share `least`."""

    def hears(a, b):
        if b["host"] in down or a is b:
            return False
        if a["radio"] is None or b["radio"] is None:
            return a["peer"] is not None and ports[a["peer"]] is b
        there, back = delivery[a["radio"], b["radio"]], delivery[b["radio"], a["radio"]]
        if {a["kind"], b["kind"]} == {"client", "access_point"}:
            return min(there, back) >= least
        if (a["kind"], a["cell"], frequencies[a["radio"]]) != (b["kind"], b["cell"], frequencies[b["radio"]]):
            return False
        return {"adhoc": there, "mesh": min(there, back)}.get(a["kind"], 0) >= least

    sending = [one for one in ports if one["host"] == sender and one["used"] and sender not in down]
    reached = set()
    for out in sending:
        for into in [one for one in ports if hears(out, one)]:
            if into["used"]:
                reached.add(into["host"])
            onward = [into] * into["forwards"]
            if into["bridge"]:
                others = [one for one in ports if one["bridge"] == into["bridge"] and one is not into]
                onward += [one for one in others if not (one["isolated"] and into["isolated"])]
            sending += [one for one in onward if not any(one is known for known in sending)]
    return reached - {sender}


@pytest.mark.seeds(25, extended=200)
def test_the_recorded_links_are_those_that_a_flood_finds(seed):
    draw = random.Random(seed)
    up, weak = set(), set()

    def record(kind, **link):
        pair = link["from"], link["to"]
        assert (pair in up) == (kind != "radio_up")
        (weak.add if kind == "radio_weak" else weak.discard)(pair)
        (up.discard if kind == "radio_down" else up.add)(pair)

    down = {draw.randrange(HOSTS)}
    links = Links(HOSTS, record, down)
    for step in range(8):
        if step % 4 == 0:
            ports = random_ports(draw)
        radios = sum(one["radio"] is not None for one in ports)
        delivery = np.array([draw.choices([0, 0.05, 0.3, 1], [2, 1, 2, 6], k=radios) for _ in range(radios)])
        np.fill_diagonal(delivery, 0)
        frequencies = draw.choices([2412, 2437], [5, 1], k=radios)
        links.follow(ports, delivery, frequencies)
        if step % 2:
            host = draw.randrange(HOSTS)
            (links.up if host in down else links.down)(host)
            down ^= {host}
        for sender in range(HOSTS):
            linked, strong = (flood(sender, ports, delivery, frequencies, down, least) for least in (0.1, 0.5))
            assert set(links.of[sender]) == {to for source, to in up if source == sender} == linked
            assert {to for source, to in weak if source == sender} == linked - strong


@pytest.mark.parametrize(("kind", "of_the_first"), [("adhoc", (1,)), ("mesh", (1, 2))])
def test_a_mesh_passes_frames_on_while_its_relay_is_up_and_an_ad_hoc_cell_never(kind, of_the_first):
    links = Links(3, lambda kind, **fields: None)
    chain = np.array([[0, 1, 0], [1, 0, 1], [0, 1, 0]])
    links.follow([port(kind, host, host) for host in range(3)], chain, [2412] * 3)
    for _ in range(2):
        assert links.of[0] == of_the_first
        links.down(1)
        assert links.of == [(), (), ()]
        links.up(1)

"""The diagrams of scripted breaks and handoffs, against the captures as the node's own codec reads them."""

import json
import re
from pathlib import Path
from typing import NamedTuple

import pytest

from roamcast.analysis.definitions.reasons import HELD_UP
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import run_tables
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.sequences.diagram import Arrow, Diagram
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.tracing.sample import pairs_of
from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.worlds.sim.world import EPOCH
from roamcast.node import wire
from roamcast.node.wire.events import id_text
from tests.analysis.support import diagrams
from tests.analysis.support.simulated import (
    BREAK,
    SLOW,
    client_return,
    crashes_at_once,
    handoff,
    link_break,
    split_and_merge,
)

HEADERS = 42  # bytes of Ethernet, IPv4 and UDP
ROUTINE = {"HELLO", "BEAT", "NEWS", "MISSED", "LOAD", "MODE", "LEADER", "SETTINGS", "ACK", "RELAY_ACK", "ADDRESSED"}


class Sent(NamedTuple):
    t: float
    sender: int
    type: str
    received: tuple[int, ...]


def diagrams_of(path: Path) -> list[Diagram]:
    result = analyse_run(path)
    return diagrams.diagrams_of(result)[1:]  # without the start-up


def pairs(path: Path, diagram: Diagram) -> list[dict]:
    return pairs_of(run_tables(read(path)), diagram.disruption["id"])


def captured(path: Path) -> list[tuple[Sent, wire.Message]]:
    """Return every message since the break that is not routine, without its envelopes."""
    frames = {int(file.stem): list(pcap.read(file)) for file in (path / "captures").glob("*.pcap")}
    payloads = {host: {frame[HEADERS:] for _, frame in own} for host, own in frames.items()}
    found = {}
    for host, own in frames.items():
        for time, frame in own:
            datagram = wire.decode(frame[HEADERS:])
            t = round((time - round(EPOCH * 1e9)) / 1e9, 6)
            if datagram.sender.node != host or t < BREAK:
                continue
            for index, message in enumerate(datagram.messages):
                recipients = [other for other in frames if frame[:6] in (addresses.mac(other), b"\xff" * 6)]
                if isinstance(datagram.messages[-1], wire.Addressed):
                    recipients = [datagram.messages[-1].recipient]
                if hasattr(message, "recipients"):
                    recipients = [entry[0] for entry in message.recipients]
                while hasattr(message, "message"):
                    message = message.message
                received = tuple(sorted(h for h in recipients if h != host and frame[HEADERS:] in payloads[h]))
                if message.name not in ROUTINE:
                    found.setdefault((host, datagram.counter, index), (Sent(t, host, message.name, received), message))
    return list(found.values())


def drawn(diagram: Diagram) -> list[Sent]:
    arrows = [step for step in diagram.steps if isinstance(step, Arrow)]
    return sorted(
        Sent(round(message.t, 6), arrow.sender, arrow.label.split()[0], arrow.received)
        for arrow in arrows
        for message in arrow.messages
    )


def notes(diagram: Diagram) -> list[tuple[int, str]]:
    return [(step.host, step.text) for step in diagram.steps if isinstance(step, Note)]


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("node", "characteristic"),
    [
        ({"reconcile": "strawman"}, "UNSUB"),
        ({"reconcile": "timed"}, "UNSUB"),
        ({"reconcile": "notified", "flush": "piggyback"}, "SUB_FLUSH"),
        ({"reconcile": "informed"}, "INFORMED_ACTIVATE"),
        ({"reconcile": "path"}, "REC"),
        ({"forwarding": "simple", "parent_selection": "nearest"}, "RREQ"),
    ],
)
def test_a_repair_has_the_messages_of_the_capture(tmp_path, node, characteristic):
    path = link_break(tmp_path, node)
    [diagram] = diagrams_of(path)
    control = [sent for sent, _ in captured(path) if sent.type != "EVENT"]
    sound_link_tests = [sent for sent in control if sent.type == "PROBE" and sent.received]
    expected = sorted(sent for sent in control if sent not in sound_link_tests)
    assert drawn(diagram) == expected
    assert {"STALLED", "PROBE", "RREP", "JOIN", "ACTIVATE", "LATE", characteristic} <= {sent.type for sent in expected}


@pytest.mark.extended
def test_a_handoff_has_the_messages_of_the_capture(tmp_path):
    path = handoff(tmp_path)
    [diagram] = diagrams_of(path)
    messages = captured(path)
    [ready] = [sent.t for sent, _ in messages if sent.type == "READY"]

    def is_part(sent: Sent, message: wire.Message) -> bool:
        if sent.type == "HAND_OUT":
            return sent.sender == 2 and message.event.published < ready
        return sent.t < ready if sent.type == "ALIVE" else sent.type not in ("EVENT", "SERVED")

    expected = sorted(sent for sent, message in messages if is_part(sent, message))
    assert drawn(diagram) == expected
    types = {sent.type for sent in expected}
    assert {"STALLED", "ALIVE", "ATTACH", "SUB", "STOP", "UNSUB", "HANDED", "HAND_OUT"} <= types
    assert diagram.hosts == [0, 1, 2, 3]
    handed_out = [(sent.t, message.event) for sent, message in messages if sent in expected and sent.type == "HAND_OUT"]
    held_up = [id_text(event) for t, event in handed_out if t - event.published > HELD_UP]
    assert [pair["event"] for pair in pairs(path, diagram)] == held_up


@pytest.mark.extended
def test_a_buffer_that_is_handed_over_in_fragments_is_one_message_on_each_hop(tmp_path):
    path = handoff(tmp_path, SLOW, payload=900)  # so that the buffer outgrows a datagram
    [diagram] = diagrams_of(path)
    assert "HANDED" not in {sent.type for sent, _ in captured(path)}
    handed = [message for message in diagram.messages if message.type == "HANDED"]
    assert [(message.sender, message.received) for message in handed] == [(0, (1,)), (1, (2,))]
    assert (2, f"has {len(handed[0].fields['events'])} events from 0") in notes(diagram)


@pytest.mark.extended
def test_encrypted_captures_are_read(tmp_path):
    pytest.importorskip("cryptography")
    [diagram] = diagrams_of(link_break(tmp_path, {"encryption": True, "secret": "emulated"}))
    assert {"JOIN", "SUB", "LATE"} <= {sent.type for sent in drawn(diagram)}


@pytest.mark.extended
def test_the_updates_of_an_unrelated_subscription_are_left_out(tmp_path):
    workload = {
        "subscribe": [{"hosts": [4], "filter": "kind = 'g'"}, {"hosts": [0], "at": 8.1, "filter": "kind = 'h'"}],
        "publish": [{"hosts": [0], "at": 6.1, "every": 0.25, "event": {"kind": "g"}}],
    }
    path = link_break(tmp_path, {"reconcile": "strawman"}, workload=workload)
    [diagram] = diagrams_of(path)
    joined = diagram.disruption["joined"]
    subscriptions = sorted(sent for sent, _ in captured(path) if sent.type == "SUB")
    assert subscriptions[0].t < joined
    assert [sent for sent in drawn(diagram) if sent.type == "SUB"] == [
        sent for sent in subscriptions if sent.t > joined
    ]


@pytest.mark.extended
@pytest.mark.parametrize(("backfill_window", "reason"), [(10, None), (0, "link_broke")])
def test_the_events_of_the_outage_are_delayed_or_else_lost(tmp_path, backfill_window, reason):
    [diagram] = diagrams_of(path := link_break(tmp_path, {"backfill_window": backfill_window}))
    during = [t for step in range(20) if BREAK < (t := 6.1 + 0.25 * step) < diagram.disruption["joined"]]
    assert [pair["published"] for pair in pairs(path, diagram)] == pytest.approx(during)
    assert pairs(path, diagram)[0]["reason"] == reason


@pytest.mark.extended
def test_a_crashed_parent_is_the_start_of_the_repair(tmp_path):
    faults = [
        {"at": 0, "action": "cut", "link": [3, 4]},
        {"at": 5, "action": "restore", "link": [3, 4]},
        {"at": BREAK, "action": "crash", "host": 2},
    ]
    [diagram] = diagrams_of(link_break(tmp_path, faults=faults))
    assert diagram.steps[0][:3] == (BREAK, 2, "goes down")
    assert notes(diagram).count((2, "goes down")) == 1
    assert (4, "opens a link to 3") in notes(diagram)


@pytest.mark.extended
def test_an_election_and_its_merge_share_a_diagram(tmp_path):
    [diagram] = diagrams_of(split_and_merge(tmp_path))
    texts = [step.text if isinstance(step, Note) else step.label for step in diagram.steps]
    assert re.search(
        "loses radio contact.*closes the link.*becomes the leader.*JOIN.*GRANT.*opens a link.*SUB", "|".join(texts)
    )


@pytest.mark.extended
def test_a_return_has_the_search_for_a_broker_and_the_attachment(tmp_path):
    [diagram] = diagrams_of(client_return(tmp_path))
    texts = [step.text if isinstance(step, Note) else step.label for step in diagram.steps]
    assert re.search("loses radio contact.*detaches.*SOLICIT.*ATTACH.*attaches to 0.*is served", "|".join(texts))
    assert (12, 3, "gains radio contact with 0") in [step[:3] for step in diagram.steps if isinstance(step, Note)]


@pytest.mark.extended
def test_a_disruption_on_which_no_protocol_acted_has_its_own_times(tmp_path):
    diagram, *_ = diagrams_of(crashes_at_once(tmp_path))
    assert [step[:3] for step in diagram.steps[:2]] == [(BREAK, 1, "goes down"), (BREAK + 1, 1, "starts again")]
    assert (diagram.steps[-1].t, diagram.messages) == (diagram.disruption["joined"], None)


@pytest.mark.extended
def test_without_captures_a_diagram_has_the_records(tmp_path):
    path = link_break(tmp_path)
    [complete] = diagrams_of(path)
    for file in (path / "captures").iterdir():
        file.unlink()
    [diagram] = diagrams_of(path)
    assert diagram.messages is None
    assert diagram.steps == [step for step in complete.steps if isinstance(step, Note)]
    assert {(4, "loses radio contact with 2"), (4, "opens a link to 3"), (3, "opens a link to 4")} <= {*notes(diagram)}


@pytest.mark.extended
def test_captures_that_reached_their_size_limit_give_no_messages(tmp_path):
    path = link_break(tmp_path)
    manifest = path / "manifest.json"
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"captures_cut": 1}))
    [diagram] = diagrams_of(path)
    assert diagram.messages is None


@pytest.mark.extended
def test_a_capture_that_ends_within_a_packet_is_read_up_to_there(tmp_path):
    path = link_break(tmp_path)
    [complete] = diagrams_of(path)
    file = path / "captures/4.pcap"
    file.write_bytes(file.read_bytes()[:-3])
    (path / "captures/0.pcap").write_bytes(b"")
    [diagram] = diagrams_of(path)
    assert [sent for sent in drawn(diagram) if sent.sender == 4] == [one for one in drawn(complete) if one.sender == 4]

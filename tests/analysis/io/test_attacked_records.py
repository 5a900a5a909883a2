"""Any record that a hostile datagram can cause is collected, read and analysed."""

import json
import sys

import numpy as np
import pyarrow as pa
import pytest

from roamcast.analysis.io import records, run
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from roamcast.extensions.deployment import logs
from roamcast.extensions.papers.optimize.consensus import MAX_ESTIMATE
from roamcast.node import schema
from roamcast.node.schema.record_values import HOST_FIELDS
from tests.analysis.support.rundirs import Log

MAX_ID = 2**32 - 1
WORLD_PREFIXES = ("radio_", "host_")
# The largest values that a datagram can put into a field.
NUMBERS = {
    **dict.fromkeys(
        (*HOST_FIELDS, "previous_brokers", "cycle", "path", "epoch", "epochs", "attach_sequence", "counter"), MAX_ID
    ),
    **dict.fromkeys(("cost", "expected"), 2 * MAX_ESTIMATE),
    **dict.fromkeys(("hops", "depth"), 255),
    "published": sys.float_info.max,
}
TEXTS = {
    **dict.fromkeys(("link", "from", "to"), f"0-{MAX_ID}.ffffffff"),
    "reconfiguration_id": f"{MAX_ID}-0.00000000",
    "lost_link": "5-5.00000000",
    "new_link": f"{MAX_ID}-{MAX_ID}.ffffffff",
    "event": f"{MAX_ID}.{MAX_ID}.{MAX_ID}",
}
KINDS = [kind for kind in schema.records() if not kind.startswith(WORLD_PREFIXES)]


def extreme(name: str, field_type: schema.RecordType) -> object:
    if field_type.kind == "list":
        return [] if field_type.items[0].kind == "struct" else [extreme(name, field_type.items[0])]
    return (
        TEXTS.get(name, "a")
        if field_type.kind == "text"
        else True
        if field_type.kind == "bool"
        else NUMBERS.get(name, 1)
    )


def fields(kind: str) -> dict:
    return {name: extreme(name, field_type) for name, field_type in schema.records()[kind].fields.items()}


def read(entries: list[dict], owner: int = 0) -> list[str | None]:
    lines = [json.dumps({"t": 1.0, "node": owner, **record}).encode() for record in entries]
    zeros = np.zeros(len(lines), dtype=np.int64)
    return records.parse(records.Lines(pa.array(lines), zeros + owner, zeros, zeros)).kind.tolist()


def test_the_analysis_reads_the_extremes_of_every_kind():
    assert read([{"kind": kind, **fields(kind)} for kind in KINDS]) == KINDS


def test_collect_reads_the_extremes_of_every_kind(tmp_path):
    lines = [json.dumps({"t": 1.0, "node": 0, "kind": kind, **fields(kind)}) + "\n" for kind in KINDS]
    for text in lines:  # each alone, because `segment_started` makes claims about the lines around it
        (tmp_path / "0.jsonl").write_text(text)
        assert not [line for line in logs.read(tmp_path / "0.jsonl") if line.record is None]


@pytest.mark.parametrize(
    "kind", [kind for kind in schema.records() if kind not in KINDS and fields(kind).keys() & HOST_FIELDS]
)
def test_world_records_with_unknown_host_ids_are_rejected(kind):
    """Host ids are used as table indexes."""
    small = {name: 1 if name in HOST_FIELDS else value for name, value in fields(kind).items()}
    assert read([{"kind": kind, **small}, {"kind": kind, **fields(kind)}], -1) == [kind, None]


@pytest.mark.expensive
def test_unknown_node_ids_affect_neither_deliveries_nor_table_sizes(tmp_path):
    log = Log(3, 20.0, deadline=5.0)
    log.up(0, 1, 2)
    log.contact(0, 1, 0.0)
    log.link(0, 1, 0.5)
    for host in (1, 2):
        log.subscribe(host, 1.0, "app", [], "00")
    log.publish(0, 10.0, "0.1.1", {})
    log.deliver(1, 10.1, "0.1.1", 1, 10.0)
    log.add(0, 10.0, "forwarded", event="0.1.1", **{"from": None, "to": [TEXTS["link"]]})
    own = ("node_started", "node_stopped", "published", "subscribed", "corrupted", "table_watched")
    for kind in (kind for kind in KINDS if kind not in own):
        ends = kind in ("link_lost", "device_detached", "session_closed")
        log.add(
            2 if kind in ("device_attached", "device_detached", "device_admitted") else 0,
            15.0 if ends else 5.0,
            kind,
            **fields(kind),
        )
    result = analyse_run(run.read(log.write(tmp_path / "run")))
    assert not result.ingest.malformed
    assert (result.numbers["expected"], result.numbers["delivered"], result.numbers["unpublished"]) == (2, 1, 1)
    assert str(MAX_ID) in html.render(result)

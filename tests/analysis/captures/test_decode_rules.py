"""Single rules of the two steps that turn packets into rows."""

import pyarrow as pa
import pytest

from roamcast.analysis.captures import decode
from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.captures.headers import ETHERNET, RADIOTAP
from roamcast.analysis.captures.packet import Packet
from tests.analysis.support import captures as build

RESET = build.datagram(1, 1, build.message("RESET", link_token=9))


def read_headers(frame: bytes, link_type: int = ETHERNET, rates: DefaultRates | None = DefaultRates()):
    [batch] = decode.read_headers([Packet(0, len(frame), 0, link_type, len(frame), frame)], "a", rates)
    return batch


@pytest.mark.parametrize("count", [1, 3, len(decode.MESSAGE)])
def test_a_schema_may_leave_out_columns_and_the_last_fields_of_messages(count):
    message = {"type": "RESET", "envelope": None, "bytes": len(RESET), "to": [], "event": None}
    message["fields"] = '{"link_token":9}'
    schema = pa.schema({"capture": pa.string(), "messages": pa.list_(pa.struct(list(decode.MESSAGE)[:count]))})
    rows = decode.decode_payloads(read_headers(build.ethernet(1, RESET)), schema).to_pylist()
    assert rows == [{"capture": "a", "messages": [dict(list(message.items())[:count])]}]


def test_a_cut_datagram_is_completed_by_a_whole_copy_with_the_same_header_and_size():
    other = build.datagram(1, 2, build.message("RESET", link_token=9))
    size = len(RESET)
    payloads = [RESET[:-1], RESET, RESET[:-2], other[:-1], RESET[:-1], None]
    frames = pa.record_batch({"payload": payloads, "bytes": [size, size, size, size, size + 1, None]})
    assert decode.complete_payloads(frames)["payload"].to_pylist() == [RESET] * 3 + payloads[3:]


def test_whole_datagrams_keep_their_payloads_even_if_their_headers_are_equal():
    payloads = [RESET, build.datagram(1, 1, build.message("RESET", link_token=8)), RESET[:5]]
    frames = pa.record_batch({"payload": payloads, "bytes": [len(RESET)] * 3})
    assert decode.complete_payloads(frames)["payload"].to_pylist() == payloads


def test_a_datagram_for_another_port_is_reported_with_that_port():
    frame = build.patched(build.ethernet(1, RESET), 34, (5000).to_bytes(2) + (6000).to_bytes(2))
    assert "on UDP port 6000;" in read_headers(frame)["malformed"][0].as_py()


def test_the_airtime_is_estimated_only_if_the_rate_is_not_recorded():
    [row] = read_headers(build.radiotap(1, RESET, rate=108), RADIOTAP).to_pylist()
    assert row["estimated_airtime"] == row["airtime"] > 0
    assert read_headers(build.ethernet(1, RESET), rates=None)["estimated_airtime"].to_pylist() == [0]

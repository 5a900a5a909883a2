"""Build captures byte by byte, and decode them without Spark."""

import struct
from pathlib import Path

import cbor2
import pyarrow as pa

from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.captures.decode import SCHEMA, decode_payloads, read_headers
from roamcast.analysis.captures.pcap import SPLIT_BYTES, read_packets, split_file
from roamcast.analysis.captures.signal import SignalResult
from roamcast.analysis.io import run as runs
from roamcast.analysis.io.warehouse import run_tables
from roamcast.analysis.pipeline.stage_plan import write_signals
from roamcast.analysis.pipeline.tasks import InProcess
from roamcast.emulation.capture.radiotap import sent_header
from roamcast.node import schema
from tests.analysis.support.rundirs import Log

HEADER = schema.header()
SECOND = 1_700_000_000
DEFAULTS = {"u8": 1, "u16": 2, "u32": 3, "node": 4, "epoch": 1, "bool": False, "list": [], "optional": None, "f64": 0.5}


def decode_frames(packets, capture: str, rates=DefaultRates(), secrets=()) -> list[pa.RecordBatch]:
    """Return a row per packet, by both steps of the decoder."""
    return [decode_payloads(batch, secrets=secrets) for batch in read_headers(packets, capture, rates)]


def message(name: str, **fields: object) -> list:
    """Return a message in its CBOR form. Omitted fields get an arbitrary value of their type."""
    table = schema.messages()[name]
    assert fields.keys() <= {field.name for field in table.fields}
    sent = [field for field in table.fields if field.name in fields or not field.omissible]
    return [table.code, *(fields.get(field.name, DEFAULTS.get(field.type.kind)) for field in sent)]


def datagram(sender: int, counter: int, *messages: list, epoch: int = 1) -> bytes:
    values = {
        "magic": HEADER.magic,
        "version": HEADER.version,
        "flags": 0,
        "sender": sender,
        "epoch": epoch,
        "counter": counter,
    }
    return HEADER.layout.pack(*(values[name] for name, _, _ in HEADER.fields)) + cbor2.dumps(list(messages))


def hello(sender: int, counter: int, heard: tuple[int, ...] = (), sequence: int | None = None) -> bytes:
    fields = {"interval": 1000, "heard": [[h, 1] for h in heard], "heard_count": len(heard)}
    return datagram(sender, counter, message("HELLO", sequence=counter if sequence is None else sequence, **fields))


def udp(sender: int, payload: bytes, to: int | None = None) -> bytes:
    source = bytes([10, 0, 0, sender + 1])
    target = bytes([10, 255, 255, 255]) if to is None else bytes([10, 0, 0, to + 1])
    inner = struct.pack("!HHHH", HEADER.port, HEADER.port, 8 + len(payload), 0) + payload
    return struct.pack("!BBHHHBBH", 0x45, 0, 20 + len(inner), 0, 0, 64, 17, 0) + source + target + inner


def mac(host: int | None) -> bytes:
    return b"\xff" * 6 if host is None else b"\2\0\0\0\0" + bytes([host])


def ethernet(sender: int, payload: bytes, to: int | None = None) -> bytes:
    return mac(to) + mac(sender) + b"\x08\0" + udp(sender, payload, to)


def ieee802_11(sender: int, payload: bytes, to: int | None = None, retry: bool = False) -> bytes:
    return (
        bytes([8, 8 if retry else 0, 0, 0])
        + mac(to)
        + mac(sender)
        + b"\2romcx"
        + b"\0\0"
        + bytes.fromhex("aaaa030000000800")
        + udp(sender, payload, to)
    )


def radiotap(
    sender: int, payload: bytes, to: int | None = None, signal: int = -60, rate: int = 12, retry: bool = False
) -> bytes:
    return struct.pack("<BBHIBxHHb", 0, 0, 15, 1 << 2 | 1 << 3 | 1 << 5, rate, 5180, 0x140, signal) + ieee802_11(
        sender, payload, to, retry
    )


FRAMES = {1: ethernet, 127: radiotap, 105: ieee802_11}


def pcap(
    frames: list[bytes], link: int = 1, order: str = "<", nano: bool = True, start: float = 0.0, step: float = 1.0
) -> bytes:
    units = 10**9 if nano else 10**6
    data = struct.pack(order + "IHHiIII", 0xA1B23C4D if nano else 0xA1B2C3D4, 2, 4, 0, 0, 65535, link)
    for k, frame in enumerate(frames):
        seconds, part = divmod(round((SECOND + start + k * step) * units), units)
        data += struct.pack(order + "IIII", seconds, part, len(frame), len(frame)) + frame
    return data


def snapped(frames: list[bytes], snap_length: int, link: int = 127) -> bytes:
    """Return a capture that keeps `snap_length` bytes of each frame."""
    data = patched(pcap([], link), 16, struct.pack("<I", snap_length))
    for k, frame in enumerate(frames):
        data += struct.pack("<4I", SECOND + k, 0, len(frame[:snap_length]), len(frame)) + frame[:snap_length]
    return data


def block(kind: int, body: bytes, order: str = "<") -> bytes:
    body += bytes(-len(body) % 4)
    size = struct.pack(order + "I", 12 + len(body))
    return struct.pack(order + "I", kind) + size + body + size


def pcapng(
    frames: list[bytes], link: int = 1, order: str = "<", nano: bool = True, kind: int = 6, options: bytes = b""
) -> bytes:
    """A section with a second interface that has the frames, and a block of statistics behind them."""
    units = 10**9 if nano else 10**6
    options += struct.pack(order + "HHB3xHH", 9, 1, 9, 0, 0) if nano else b""
    data = block(0x0A0D0D0A, struct.pack(order + "IHHq", 0x1A2B3C4D, 1, 0, -1), order)
    described = block(1, struct.pack(order + "HHI", link, 0, 0) + options, order)
    data += described * (1 if kind == 3 else 2)
    for k, frame in enumerate(frames):
        high, low = divmod((SECOND + k) * units, 2**32)
        head = {
            6: lambda size: struct.pack(order + "IIIII", 1, high, low, size, size),
            2: lambda size: struct.pack(order + "HHIIII", 1, 0, high, low, size, size),
            3: lambda size: struct.pack(order + "I", size),
        }[kind](len(frame))
        data += block(kind, head + frame, order)
    return data + block(5, struct.pack(order + "III", 0, 0, 0), order)


def with_radiotap(present: int, fields: bytes, frame: bytes = ieee802_11(1, hello(1, 1))) -> bytes:
    """Return a capture of one 802.11 frame with the given radiotap bitmap and fields."""
    return pcap([struct.pack("<BBHI", 0, 0, 8 + len(fields), present) + fields + frame], 127)


def transmit_report(frame: bytes, retries: int = 0, failed: bool = False) -> bytes:
    """Return an 802.11 frame as its sender captures it."""
    return sent_header(6_000_000, 5180, retries, failed) + frame


def patched(data: bytes, offset: int, new: bytes) -> bytes:
    return data[:offset] + new + data[offset + len(new) :]


def decode_file(path: Path, split_bytes: int = SPLIT_BYTES, rates: DefaultRates = DefaultRates()) -> pa.Table:
    """Return the table `frames` of a capture."""
    splits = split_file(path, path.stat().st_size, split_bytes)
    return pa.Table.from_batches(
        [batch for split in splits for batch in decode_frames(read_packets(split), "x", rates)], SCHEMA
    )


def decode_bytes(folder: Path, data: bytes, **options) -> pa.Table:
    """Save a capture as x.pcap, and return its table `frames`."""
    (folder / "x.pcap").write_bytes(data)
    return decode_file(folder / "x.pcap", **options)


def read_signals(run: runs.Run, movement=None) -> tuple[pa.Table, SignalResult]:
    """Write a run's table `signals`, and return it with its summary."""
    tables = run_tables(run)
    result = write_signals(InProcess(), run, lambda: movement, tables)
    return tables.read("signals"), result


def field_run(folder: Path, files: dict[str, bytes], world: str = "field", **manifest) -> runs.Run:
    """Write a field run of four hosts that starts at SECOND and lasts 60 s, with these captures."""
    log = Log(4, 60.0, world=world)
    log.up(*range(4))
    log.manifest |= {"epoch": SECOND, "clocks": [{"node": 0, "method": "reference", "error": 0.0}], **manifest}
    path = log.write(folder / "run")
    (path / "captures").mkdir()
    for name, data in files.items():
        (path / "captures" / name).write_bytes(data)
    return runs.read(path)


def event_message(source: int, number: int = 1) -> list:
    return message("EVENT", source=source, sequence=number, attributes={}, payload=b"")


def data_message(sender: int, to: int, number: int = 1) -> list:
    """Return the sender's own event on its channel to a neighbor."""
    return message("DATA", recipients=[[to, 9, number]], message=event_message(sender, number))

"""Builders for the record logs of field nodes."""

import json
from collections.abc import Iterator
from pathlib import Path

from roamcast.extensions.deployment import logs
from roamcast.extensions.deployment.collect import collect
from roamcast.node import schema
from roamcast.node.schema import checksum

WALK = 1_700_000_000.0  # Unix time at which the synthetic walks start
HASH = "aee9c7558fd0b442bfcbe5a90e5731f2"
WANTED = [{"name": "kind", "op": "=", "values": [{"s": "walk"}]}]


def record(t: float, node: int, kind: str, **fields: object) -> dict:
    return {"t": round(t, 6), "node": node, "kind": kind, **fields}


def node_records(node: int, other: int | None, epoch: int = 100, wall: float = WALK, until: int = 60) -> list[dict]:
    """Return the records of a node that publishes each second and receives the events of `other`."""
    result = [
        record(0, node, "node_started", epoch=epoch, version="1"),
        record(0, node, "clock", unix_time=wall),
        record(0.1, node, "subscribed", client="a", filter='kind = "walk"', hash=HASH, constraints=WANTED),
    ]
    for k in range(1, until + 1):
        result.append(
            record(
                k,
                node,
                "published",
                client="a",
                event=f"{node}.{epoch}.{k}",
                bytes=0,
                attributes=[{"name": "kind", "value": {"s": "walk"}}],
            )
        )
        if other is not None:
            result.append(
                record(
                    k + 0.005,
                    node,
                    "delivered",
                    client="a",
                    event=f"{other}.{epoch}.{k}",
                    hops=1,
                    published=float(k),
                    recovered=False,
                )
            )
    return [*result, record(until + 15, node, "node_stopped", epoch=epoch)]


def write(folder: Path, **incarnations: list[dict | bytes]) -> Path:
    """Write each keyword `nN` as the log N.jsonl, and return the folder."""
    folder.mkdir(exist_ok=True)
    for name, incarnation in incarnations.items():
        (folder / f"{name.lstrip('n')}.jsonl").write_bytes(b"".join(with_checksums(incarnation)))
    return folder


def line_of(one: dict | bytes) -> bytes:
    return one if isinstance(one, bytes) else json.dumps(one, separators=(",", ":")).encode() + b"\n"


def with_checksums(records: list[dict | bytes]) -> Iterator[bytes]:
    """Yield the lines with valid checksums added, so that only other checks can detect damage."""
    crc = 0
    start = None
    for one in [*records, None]:
        begins = isinstance(one, dict) and one.get("kind") in checksum.RESET_KINDS
        if start is not None and (begins or one is None):
            yield line_of(record(0, start["node"], "checksum", crc=crc))
        if begins:
            crc = 0
            start = one
        if one is not None:
            yield line_of(one)
            crc = checksum.update(crc, [line_of(one)])


def written(run: Path) -> dict[int, list[dict]]:
    return {
        int(path.stem): [json.loads(line) for line in path.read_text().splitlines()]
        for path in (run / "nodes").iterdir()
    }


def with_traffic(incarnation: list[dict]) -> list[dict]:
    """Add a traffic record for each second."""
    node = incarnation[0]["node"]
    end = int(incarnation[-1]["t"])
    hello = [{"type": "HELLO", "messages": 2, "bytes": 60, "filters": None}]
    extra = [
        record(k + 0.5, node, "traffic", sent=hello, received=hello, dropped=[], datagrams_sent=2, datagrams_received=2)
        for k in range(end)
    ]
    return sorted([*incarnation, *extra], key=lambda r: r["t"])


def with_records(incarnation: list[dict], *more: dict) -> list[dict]:
    return sorted([*incarnation, *more], key=lambda one: one["t"])


def delivery(t: float, event: str, published: float) -> dict:
    return record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)


def notes(tmp_path, **incarnations) -> str:
    return "\n".join(collect([write(tmp_path / "in", **incarnations)], tmp_path / "run").notes)


def reporting(node: int, times, kind: str = "HELLO") -> list[dict]:
    fields = dict.fromkeys(schema.records()["traffic"].fields, 1) | {"dropped": []}
    fields["sent"] = fields["received"] = [{"type": kind, "messages": 1, "bytes": 9, "filters": None}]
    return [*node_records(node, None)[:2], *(record(t, node, "traffic", **fields) for t in times)]


def lines(path: Path) -> Iterator[bytes]:
    """Yield the valid lines of a rotated log, oldest first."""
    return (line.text + b"\n" for line in logs.read(path) if line.record)

"""What two real nodes write to their block devices in a day, including the file system's journal. Needs root.

Run by name: python -m benchmarks.performance.bench_card [--seconds S] [--write]
--write puts the table into docs/results/performance.md, which reports Debian's SQLite. If your Python brings its own,
name Debian's libsqlite3.so.0 in LD_PRELOAD.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from benchmarks import measured
from roamcast import Client
from roamcast.node.host.keys import keyfile
from tests.node.support.host.field_hosts import bridged, environment, inside, received, serves, until

PAGE = measured.ROOT / "docs" / "results" / "performance.md"
COMMAND = "benchmarks/performance/bench_card.py --write"
LOADS = {  # events per second, and whether the publisher waits for the disk
    "idle": (0, True),
    "1 event a second": (1, True),
    "10 events a second": (10, True),
    "10 events a second, `synced=False`": (10, False),
}
READING = {"kind": "temp"}
SETTLING_TIME = 6.0  # Seconds before each measurement, in which the previous load's writes reach the device.
DAY = 86400  # s
SECTOR_BYTES = 512


@contextmanager
def card(folder: Path) -> Iterator[Path]:
    """Mount a new ext4 image on `folder` as Raspberry Pi OS does, and yield the file with its device's counters."""
    folder.mkdir()
    image = folder.with_suffix(".img")
    eager = "lazy_itable_init=0,lazy_journal_init=0"  # or the kernel would write these during the measurement
    subprocess.run(["mkfs.ext4", "-q", "-b", "4096", "-E", eager, image, "600M"], check=True, capture_output=True)
    subprocess.run(["mount", "-o", "loop,noatime", image, folder], check=True)
    try:
        device = subprocess.check_output(["findmnt", "-no", "SOURCE", folder], text=True).strip()
        yield Path("/sys/block", Path(device).name, "stat")
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


@contextmanager
def node(number: int, namespace: str, folder: Path, keys: Path, *options: str) -> Iterator[subprocess.Popen]:
    """Run a node with the settings of a field test. Its files and its socket `control` are in `folder`."""
    (folder / "node.toml").write_text(
        f'id = {number}\ninterface = "radio"\ncontrol = "control"\nstate = "node.json"\nrecords = "records.jsonl"\n'
        f'keys = "{keys}"\n[node]\nencryption = true\n'
    )
    command = [
        *inside(namespace),
        sys.executable,
        "-P",
        "-m",
        "roamcast.cli",
        "node",
        "--config",
        "node.toml",
        *options,
    ]
    with subprocess.Popen(command, cwd=folder, env=environment(), stderr=subprocess.DEVNULL) as process:
        try:
            until(lambda: serves(folder / "control"), "the node does not answer")
            yield process
        finally:
            process.terminate()


def written_bytes(counters: Path) -> int:
    """Return the bytes written to a block device (Linux, Documentation/block/stat.rst)."""
    return int(counters.read_text().split()[6]) * SECTOR_BYTES


def play(publisher: Client, subscriber: Client, rate: int, synced: bool, seconds: float) -> None:
    """Publish at `rate` events per second, and receive every event."""
    began = time.monotonic()
    for count in range(1, round(rate * seconds) + 1):
        publisher.publish(READING, bytes(100), synced)
        assert subscriber.receive(60) is not None, "an event was lost"
        time.sleep(max(began + count / rate - time.monotonic(), 0))
    time.sleep(max(began + seconds - time.monotonic(), 0))


def measure(top: Path, seconds: float) -> str:
    keyfile.add(top / "keys")
    folders = [top / "publisher", top / "subscriber"]
    with ExitStack() as stack:
        namespaces = stack.enter_context(bridged(2))
        devices = [stack.enter_context(card(folder)) for folder in folders]
        for number, folder in enumerate(folders):
            stack.enter_context(node(number, namespaces[number], folder, top / "keys"))
        publisher = stack.enter_context(Client(folders[0] / "control"))
        subscriber = stack.enter_context(Client(folders[1] / "control", catch_up=folders[1] / "progress.db"))
        subscriber.subscribe('kind = "temp"')
        received(publisher, subscriber, READING)
        for _ in range(40):  # SQLite writes more until its write-ahead log has reached its final size
            publisher.publish({"kind": "filler"}, bytes(30_000))
        while subscriber.receive(SETTLING_TIME) is not None:
            pass
        rows = []
        for label, load in LOADS.items():
            play(publisher, subscriber, *load, SETTLING_TIME)
            before = list(map(written_bytes, devices))
            began = time.monotonic()
            play(publisher, subscriber, *load, seconds)
            days = (time.monotonic() - began) / DAY
            sizes = [written_bytes(device) - start for device, start in zip(devices, before, strict=True)]
            rows.append([label, *(f"{size / days / 1e9:.1f}" for size in sizes)])
    table = measured.table(["GB a day", "publisher", "durable subscriber"], rows)
    return f"{table}\nEach row is scaled from {seconds:g} s.\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    with tempfile.TemporaryDirectory() as top:
        text = measured.with_provenance(measure(Path(top), args.seconds), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()

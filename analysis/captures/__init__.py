"""Captures as tables: one row per frame of any pcap or pcapng file, with our datagrams decoded using node/schema/.

`capture` and `pcapng` find the packets in a file, `layers` and `modulation` decode their headers, `datagrams`
decodes our messages, and `table` puts them into columns. `source` is the Spark data source `pcap`; `store` holds the
output of `roamcast ingest`. One Spark job, `job`, analyses the frames in three steps: `flat` (per frame; `air` computes
airtime), `senders` and `reached` (per event). `walk` collects the findings from frames alone, `agree` finds conflicts
between frames and a run's records, and `show` prints the results.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.util.stages import stage

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run

Say = Callable[[str], None]


def _load(_: int) -> None:
    """On a worker: what the tasks need."""
    from roamcast.analysis.captures import job  # noqa: F401
    from roamcast.analysis.io import splits  # noqa: F401


def ingest(
    paths: Sequence[Path], version: str, master: str | None = None, say: Say = lambda sentence: None
) -> Iterator[str]:
    """Update the runs' tables, with a status sentence for each. All paths are checked before any is read.

    `version` is this Roamcast's version. Raises AnalysisError.
    """
    from roamcast.analysis.captures import store
    from roamcast.analysis.io import run as runs
    from roamcast.analysis.spark import requirements
    from roamcast.analysis.spark.session import begin, check_master, reaching, watched

    check_master(master)
    read = [runs.read(path) for path in paths]
    for note in store.check(read, version):
        say(note)
    requirements.check()
    started = None
    for run in read:
        if store.all_current(run):
            yield store.unchanged(run)
            continue
        if started is None:
            say("Ingesting (Spark) ...")
            with stage("start Spark"):
                started = begin(master, _load)
                started()
        with stage(f"ingest {run.path}"), reaching(master), watched(started()):
            found = store.ingest(started(), run)
        yield store.told(run, found)


def tell(
    paths: Sequence[Path],
    version: str,
    out: Path | None = None,
    master: str | None = None,
    say: Say = lambda sentence: None,
) -> Iterator[str]:
    """Analyse captures, or the captures in runs, and report the findings as text.

    `out` is a new folder for the tables. Raises AnalysisError.
    """
    from roamcast.analysis.captures import show, store
    from roamcast.analysis.spark import requirements
    from roamcast.analysis.spark.session import begin, check_master, reaching, watched

    check_master(master)
    runs, captures = show.divided(paths)
    for note in store.check(runs, version):
        say(note)
    places = show.places(out, runs, captures)
    requirements.check()
    say("Reading frames (Spark) ...")
    with stage("start Spark"):
        spark = begin(master, _load)()
    groups: list[tuple[Run | None, Sequence[Path]]] = [
        *((run, ()) for run in runs),
        *([(None, captures)] if captures else []),
    ]
    with reaching(master), show.growing(out) as folder:
        for (run, files), place in zip(groups, places, strict=True):
            with stage("read and count frames"), watched(spark):
                yield from show.texts(spark, run, files, None if folder is None else folder / place)
    if out is not None:
        yield f"All rows: {out}"

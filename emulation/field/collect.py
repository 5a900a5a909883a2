"""A run directory (world `field`) from what field nodes recorded, each by its own clock, for the analysis.

The files of a node are put together from their pieces and checked (`emulation.fieldlog`), the clocks of all lives are
aligned (`emulation.alignment`), and every time is written anew, in s since the first node began. Nobody recorded which
radio links existed, so there is no world.jsonl and no physical bound. The manifest and the command's output say
what was left out: `left_out` lists lives, `notes` all of it in sentences.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

import tomli_w

from roamcast.emulation.field import clockdoubts, fieldsettings, logs
from roamcast.emulation.field.clocks.alignment import (
    BORN,
    ROUNDING,
    WALL,
    Aligned,
    Clock,
    Life,
    LifeId,
    NoSuchWalk,
    Walk,
    align,
)
from roamcast.emulation.field.clocks.suspend import STEP, Jump, Sleeps
from roamcast.emulation.field.event_ids import Namesakes, is_timed
from roamcast.emulation.field.lint import (
    NAMED,
    checksum_notes,
    counted,
    file_notes,
    hole_notes,
    hop_notes,
    of_nodes,
    several,
)
from roamcast.emulation.field.logs import MIXED, Record, Survey, publisher
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.rundir import COMPLETE, RunDirectory
from roamcast.node.config import NodeConfig
from roamcast.node.ids import NodeId
from roamcast.node.schema.secret import STAND_IN
from roamcast.node.shell.locks import LOCK
from roamcast.node.shell.logs import pieces
from roamcast.topologies.schema.run import Run
from roamcast.util.stages import stage

MOST_ID = 9_999  # the analysis has tables that grow with the highest id
CONFIRMED = 5.0  # s within which a wall clock confirms another
QUIET = 2.0  # intervals of its reports on traffic that a living node may be without a record, with some to spare
DEADLINE, GRACE = (float(Run.model_fields[key].default) for key in ("deadline", "grace"))  # s
UNTOLD = (
    "the nodes' settings were not given: [node] in the report shows the defaults, and reasons for losses depend "
    "on them; pass the real ones with collect --config node.toml"
)


class CollectError(Exception):
    """The files cannot be put together; str() is one line with the cure."""


@dataclass(frozen=True)
class Collected:
    """What became of them."""

    path: Path
    nodes: list[NodeId]  # those of which at least one life is analysed
    duration: float  # s
    clocks: dict[LifeId, Clock]
    lives_left_out: dict[LifeId, str]  # and why
    left_out: int  # lines that are no records, or of no life
    moved: int  # deliveries that were put at the time of their publication
    notes: list[str]  # what to know besides, a sentence each
    when: str  # it was, by the wall clocks
    early: list[str]  # lives that end before the walk does, in sentences


def collect(sources: Sequence[Path], out: Path, config: NodeConfig | None = None, walk: int | None = None) -> Collected:
    """Make the run directory `out` from record files of nodes, or folders of such: all of it or nothing. `config`: of
    the nodes; None where nobody knows it. `walk`: the number of the one to take, where there are several; None for that
    of the most nodes. Raises CollectError, RunDirError and DiskFull."""
    told, config = config is not None, config or NodeConfig()
    config = replace(config, secret=STAND_IN if config.secret or config.signatures else "")  # signatures need a key
    files = _files(sources)
    with stage("survey the records"):
        surveys = {node: logs.survey(path, node) for node, path in files.items()}
    gathered = _gather(sources, surveys)
    try:
        with stage("align the clocks"):
            aligned = align(gathered.lives, walk)
    except NoSuchWalk as error:
        raise CollectError(_no_walk(walk, error.walks)) from None
    left_out = dict(
        sorted(
            (aligned.left_out | {name: why for found in surveys.values() for name, why in found.mixed.items()}).items()
        )
    )
    clocks = gathered.sleeps.widened(aligned.clocks)
    duration = round(max(clock.run_time(gathered.lives[name].last) for name, clock in clocks.items()), 6)
    nodes, walls = sorted({node for node, _ in clocks}), _walls(gathered.lives, clocks)
    unread = list(_unread(sources, files))  # before there is an output, which may lie in one of these folders
    made = RunDirectory(out, _scenario(out.name, nodes, duration, config), world="field", now=lambda: duration)
    try:
        writer = _Writer(clocks, gathered)
        with stage("write the records in the run's time"):
            for node in nodes:
                writer.write(surveys[node], out / "nodes" / f"{node}.jsonl")
        notes = [
            *_walks(aligned),
            *_lives(left_out),
            *_forgotten(gathered, surveys, clocks),
            *_slept(gathered, clocks),
            *clockdoubts.notes(gathered.lives, aligned),
            *_dated(walls),
            *_reset({name: gathered.lives[name] for name in clocks if name not in gathered.sleeps.unknown}),
            *_short(duration),
            *_notes(surveys, aligned, writer, gathered),
            *unread,
            *_settings(surveys, clocks, config if told else None),
        ]
        began = datetime.fromtimestamp(walls[-1][0], UTC) if walls else None
        made.manifest["started"] = began and began.isoformat(timespec="seconds")
        made.manifest["epoch"] = walls[-1][0] if walls else None  # captures count from it; `started` has whole seconds
        lives = [{"node": node, "epoch": epoch, "why": why} for (node, epoch), why in left_out.items()]
        made.finish(COMPLETE, duration, clocks=_told(clocks), nodes=nodes, left_out=lives, notes=notes)
    except BaseException:  # a full disk, Ctrl-C: half of it would look like a run
        made.discard()
        raise
    wrong = sum(bool(why) for found in surveys.values() for why in found.wrong.values())
    # the analysis finds the early ends, too, and says them: they are not in the manifest
    return Collected(
        out,
        nodes,
        duration,
        clocks,
        left_out,
        wrong,
        writer.moved,
        notes,
        _when(aligned.walks[aligned.walk - 1]),
        list(_early(surveys, gathered.lives, clocks, duration, config)),
    )


def _gather(sources: Sequence[Path], surveys: dict[NodeId, Survey]) -> _Gathered:
    """The lives of all files. Raises CollectError where there are none, or a file has two nodes' records."""
    for found in surveys.values():
        _refuse_mixed_nodes(found)
    gathered = _Gathered()
    for found in surveys.values():
        gathered.take(found)
    if not gathered.lives:
        raise CollectError(_no_life(sources, surveys))
    for name, event, claimed, t in gathered.delivered:  # forged events claim any time, and can outnumber the true ones
        by, at = gathered.published.get(event, (name, claimed))
        if by != name and abs(claimed - at) <= ROUNDING:
            gathered.lives[name].followed[by].append((claimed, t))
    gathered.sleeps = Sleeps(gathered.lives, gathered.jumps, gathered.published.values())
    for name, life in gathered.lives.items():
        gathered.sleeps.mend(name, life)
    return gathered


def lines(path: Path) -> Iterator[bytes]:
    """The records of a rotated file as they were written, oldest first."""
    for line in logs.read(path):
        if line.record is not None:
            yield _written(line.record)


def _written(record: Record) -> bytes:
    return json.dumps(record, separators=(",", ":"), ensure_ascii=False).encode() + b"\n"


# ---- files ----------------------------------------------------------------------------------------------
def _files(sources: Sequence[Path]) -> dict[NodeId, Path]:
    """The record file of each node. Raises CollectError."""
    found: dict[NodeId, Path] = {}
    for source in sources:
        inside = sorted(source.glob("*.jsonl")) if source.is_dir() else [source]
        if not inside:
            raise CollectError(f"{source}: no records in this folder; give one with .jsonl files")
        for path in inside:
            _refuse_part(path)
            _refuse_collected(path)
            node = _node(path)
            if node in found:
                raise CollectError(
                    f"{path}: holds records of node {node}, and so does {found[node]}; give one file per node, and "
                    "each node its own id"
                )
            if node > MOST_ID:
                raise CollectError(
                    f"{path}: records of node {node}; the analysis takes ids up to {MOST_ID}: give the nodes lower ones"
                )
            found[node] = path
    return dict(sorted(found.items()))


def _refuse_part(path: Path) -> None:
    """Refuse a piece without its file, which is only a part of what its node did, and anything that is not a regular
    file."""
    whole = path.with_suffix("")
    if path.suffix[1:].isdecimal() and (whole.exists() or len(pieces(whole)) > 1):
        raise CollectError(
            f"{path}: a piece of {whole}; give {whole}, and its pieces are read too (if it is lost, make an empty one)"
        )
    for piece in (path, *pieces(path)):
        if piece.exists() and not piece.is_file():
            raise CollectError(f"{piece}: not a regular file; give files that roamcast node --records wrote")


def _refuse_collected(path: Path) -> None:
    """What `collect` wrote has aligned times, and lacks what it left out without a trace of that."""
    folder = path.resolve().parent
    try:
        collected = folder.name == "nodes" and "clocks" in json.loads(folder.with_name("manifest.json").read_bytes())
    except (OSError, ValueError, TypeError, RecursionError):
        return
    if collected:
        raise CollectError(
            f"{path}: collect wrote these records, with other times and without what it left out; give the files "
            "that the nodes wrote"
        )


def _node(path: Path) -> NodeId:
    try:
        node = logs.first_node(path)
    except OSError as error:
        raise CollectError(f"{path}: {error.strerror}; give files that roamcast node --records wrote") from None
    if node is None:
        raise CollectError(f"{path}: holds no record of a node; give files that roamcast node --records wrote")
    return node


def _refuse_mixed_nodes(found: Survey) -> None:
    """One line of another node is damage; many are another node's records, of which nothing would be said."""
    others = found.nodes.total() - found.nodes[found.node]
    if others >= MIXED[0] and others >= MIXED[1] * found.nodes.total():
        both = " and ".join(map(str, sorted(found.nodes)[:NAMED]))
        raise CollectError(f"{found.path}: mixes records of nodes {both}; give each node's records in a separate file")


def _no_life(sources: Sequence[Path], surveys: dict[NodeId, Survey]) -> str:
    mixed = [name for found in surveys.values() for name in found.mixed]
    if mixed:
        return (
            f"{_names(sources)}: no life can be analysed: the file of {several(mixed)} mixes its records with "
            "those of another life; two nodes wrote it at once"
        )
    return f"{_names(sources)}: found no record of a life; give files that roamcast node --records wrote"


def _unread(sources: Sequence[Path], files: dict[NodeId, Path]) -> Iterator[str]:
    """What lies in the folders and was not read."""
    read = {path for file in files.values() for path in (file, *pieces(file))}
    for source in sources:
        if source.is_dir():
            left = sorted(p.name for p in source.iterdir() if p not in read and p.is_file() and p.suffix != LOCK)
            if left:
                some = ", ".join(left[:NAMED]) + (f" and {len(left) - NAMED} more" if len(left) > NAMED else "")
                yield f"{source}: not read, because they are neither NAME.jsonl nor a piece of one: {some}"
            deeper = (p for p in source.glob("*/**/*.jsonl*") if p not in read and p.parent not in sources)
            if below := sorted({str(p.parent.relative_to(source)) for p in deeper}):
                yield f"{source}: its subfolders with records were not read: {several(below)}; give them too"


# ---- clocks and publications -------------------------------------------------------------------------------------
class _Gathered:
    """What all files tell of clocks and of publications."""

    def __init__(self) -> None:
        self.lives: dict[LifeId, Life] = {}
        self.published: dict[str, tuple[LifeId, float]] = {}  # event -> by whose clock, when
        self.delivered: list[tuple[LifeId, str, float, float]] = []  # where, the event, the time that it claims, when
        self.jumps: dict[LifeId, list[Jump]] = {}
        self.sleeps = Sleeps({}, {})
        self.heard: dict[LifeId, set[LifeId]] = {}  # life -> those that it was a neighbor of, or had datagrams of
        self.met: dict[LifeId, set[NodeId]] = {}  # life -> its devices or brokers, in any life of theirs

    def take(self, found: Survey) -> None:
        """The lives of one node but for those that are mixed."""
        starts = {life.start: life.name for life in found.lives}
        name: LifeId | None = None
        life: Life | None = None
        for number, line in enumerate(logs.read(found.path)):
            if number in starts:
                name = starts[number]
                life = None if name in found.mixed else self.lives.setdefault(name, Life())
            if name is None or life is None or line.record is None or number in found.wrong:
                continue
            t = line.record["t"]
            if line.record["kind"] not in logs.OF_THE_SHELL:
                life.first, life.last = min(life.first, t), max(life.last, t)
            self._note(name, life, t, line.record)

    def _note(self, name: LifeId, life: Life, t: float, record: Record) -> None:
        match record["kind"]:
            case "clock":
                life.walls.append(record["wall"] - t)
                if len(life.walls) > 1 and (step := life.walls[-1] - life.walls[-2]) > STEP:
                    self.jumps.setdefault(name, []).append(Jump(t, step))
            case "machine_clock":
                life.machine, life.zero = record["machine"], record["zero"]
            case "datagram_sent":
                life.sent[record["counter"]] = t
            case "datagram_heard":
                life.heard[record["other"], record["epoch"]].append((record["counter"], t))
                self.heard.setdefault(name, set()).add((record["other"], record["epoch"]))
            case "neighbor_up":
                self.heard.setdefault(name, set()).add((record["neighbor"], record["epoch"]))
            case "session_opened":
                self.heard.setdefault(name, set()).add((record["device"], record["epoch"]))
            case "session_away" | "session_closed" | "buffer_dropped":
                self.met.setdefault(name, set()).add(record["device"])
            case "moved_in" | "let_in" | "moved_out":
                self.met.setdefault(name, set()).add(record["broker"])
            case "published":
                self.published[record["event"]] = name, t
            case "delivered":
                self.delivered.append((name, record["event"], record["published"], t))


class _Writer:
    """Writes records by the run's time."""

    def __init__(self, clocks: dict[LifeId, Clock], gathered: _Gathered) -> None:
        self.moved = 0
        self.untold = 0  # deliveries of what lives without a clock published
        self.namesakes = Namesakes({event: told for event, told in gathered.published.items() if told[0] in clocks})
        self.furthest = 0.0  # s that a delivery was moved
        self._clocks = clocks
        self._lives = gathered.lives
        self._published, self._sleeps = gathered.published, gathered.sleeps

    def write(self, found: Survey, to: Path) -> None:
        """The records of one node, all its lives that have a clock."""
        file = AppendOnlyFile(to)
        for name, record in self.namesakes.sift(self._records(found)):
            clock, life = self._clocks[name], self._lives[name]
            # a life begins with its start, also where that has a time that cannot be
            own = min(max(self._sleeps.time(name, record["t"]), life.first), life.last)
            record["t"] = max(round(clock.run_time(own), 6), 0.0)
            if is_timed(record):
                self._date(record)
            file.append(_written(record))
        file.flush()

    def _records(self, found: Survey) -> Iterator[tuple[LifeId, Record]]:
        starts, name = {life.start: life.name for life in found.lives}, (found.node, 0)
        for number, line in enumerate(logs.read(found.path)):
            name = starts.get(number, name)
            if name in self._clocks and line.record is not None and (number not in found.wrong or number in starts):
                yield name, line.record

    def _date(self, record: Record) -> None:
        """Its publication by the run's time; a delivery that clocks a little off put before that is put there."""
        # where its record is lost, this one says when it was published, by the publisher's clock
        by, at = self._published.get(record["event"], (publisher(record["event"]), record["published"]))
        delivery = record["kind"] == "delivered"
        if by not in self._clocks:
            self.untold += delivery
            return
        record["published"] = began = max(round(self._clocks[by].run_time(self._sleeps.time(by, at)), 6), 0.0)
        if delivery and record["t"] < began and record["event"] in self._published:  # else it may be forged
            self.moved += 1
            self.furthest = max(self.furthest, began - record["t"])
            record["t"] = began


def _scenario(name: str, nodes: Sequence[NodeId], duration: float, config: NodeConfig) -> str:
    """The scenario that the field was, as far as anybody knows."""
    run = {
        "name": name,
        "world": "field",
        "seed": 0,
        "duration": duration,
        "warm_up": 0.0,
        "deadline": DEADLINE,
        "grace": GRACE,
        "window": [0.0, max(duration - DEADLINE, 0.0)],
    }
    return tomli_w.dumps({"run": run, "hosts": {"count": len(nodes)}, "node": asdict(config)})


# ---- notes -----------------------------------------------------------------------------------
def _walks(aligned: Aligned) -> Iterator[str]:
    """Which walk this is, where the records hold others, of lives that are left out."""
    others = [one for one in aligned.walks if not aligned.clocks.keys() & set(one.lives)]
    if others:
        taken = aligned.walks[aligned.walk - 1]
        some = "; ".join(f"{one.number}, {_walk(one)}" for one in others[:NAMED])
        more = f"; and {len(others) - NAMED} more" if len(others) > NAMED else ""
        yield (
            f"these records hold {len(aligned.walks)} walks; this is number {taken.number}, {_walk(taken)}; left "
            f"out: {some}{more}; "
            "choose another with --walk NUMBER"
        )


def _no_walk(number: int | None, walks: Sequence[Walk]) -> str:
    there = "; ".join(f"{one.number}, {_walk(one)}" for one in walks[:NAMED])
    return (
        f"--walk {number}: the records hold {counted(len(walks), 'walk')}: {there}"
        + (f"; and {len(walks) - NAMED} more" if len(walks) > NAMED else "")
        + "; give one of these numbers"
    )


def _walk(walk: Walk) -> str:
    return f"{_when(walk)} ({of_nodes(sorted({node for node, _ in walk.lives}))})"


def _when(walk: Walk) -> str:
    if walk.began is None:
        return f"{walk.seconds:,.0f} s at an unknown time (no wall clock can be trusted)"
    began, ended = (datetime.fromtimestamp(t, UTC) for t in (walk.began, walk.began + walk.seconds))
    return (
        f"{began:%Y-%m-%d %H:%M:%S} to "
        f"{ended:{'%H:%M:%S' if began.date() == ended.date() else '%Y-%m-%d %H:%M:%S'}} UTC"
    )


def _early(
    surveys: dict[NodeId, Survey],
    lives: dict[LifeId, Life],
    clocks: dict[LifeId, Clock],
    duration: float,
    config: NodeConfig,
) -> Iterator[str]:
    """Nodes whose records break off: the last life has no end on record, and is over before the walk is."""
    for node, found in surveys.items():
        ends = [
            (clocks[life.name].run_time(lives[life.name].last), life.stopped)
            for life in found.lives
            if life.name in clocks
        ]
        if (
            ends
            and not ends[-1][1]
            and ends[-1][0] < duration - QUIET * max(config.traffic_interval, config.hello_interval)
        ):
            yield (
                f"host {node}'s records end at {ends[-1][0]:.1f} s of {duration:.1f} s, without the end of its "
                "life: the power failed, or the file is not complete. Its life counts as ended there"
            )


def _settings(surveys: dict[NodeId, Survey], clocks: dict[LifeId, Clock], config: NodeConfig | None) -> Iterator[str]:
    """Settings that differ between the nodes on this walk, and given ones that are not theirs."""
    lives = {node: [life for life in found.lives if life.name in clocks] for node, found in surveys.items()}
    yield from fieldsettings.mixed(lives, of_nodes)
    yield from fieldsettings.rootless(lives)
    if config is None:
        yield UNTOLD
        return
    for nodes, why in fieldsettings.contradictions(lives, config):
        yield (
            f"the settings that were given are not those of {of_nodes(nodes)}: {why}; reasons for losses depend on "
            "them; pass the node.toml of these nodes with --config"
        )


def _lives(left_out: dict[LifeId, str]) -> list[str]:
    return [f"node {node}, life {epoch} is left out: {why}" for (node, epoch), why in left_out.items()]


def _forgotten(gathered: _Gathered, surveys: dict[NodeId, Survey], clocks: dict[LifeId, Clock]) -> Iterator[str]:
    """Lives that were there by the records of others and have none here: of a device whose card nobody read."""
    known = {life.name for found in surveys.values() for life in found.lives}
    by: dict[LifeId, set[NodeId]] = {}
    for name in clocks:
        for other in gathered.heard.get(name, set()) - known:
            by.setdefault(other, set()).add(name[0])
        for node in gathered.met.get(name, set()) - surveys.keys():
            by.setdefault((node, 0), set()).add(name[0])  # the life is not named if the node has no file
    for node in sorted({node for node, _ in by}):
        lives = sorted(life for life in by if life[0] == node)
        what = f"node {node}" if node not in surveys else several(lives)
        cure = "give its file, too" if node <= MOST_ID else f"next time give it an id up to {MOST_ID} and a record file"
        yield (
            f"{what}: heard by {of_nodes(sorted(set().union(*(by[life] for life in lives))))}, but its records were "
            f"not given: its publications and deliveries are missing; {cure}"
        )


def _slept(gathered: _Gathered, clocks: dict[LifeId, Clock]) -> Iterator[str]:
    """Lives that slept, and those that may have."""
    sleeps = gathered.sleeps
    for name, clock in clocks.items():
        for at, step in sleeps.slept.get(name, ())[:NAMED]:
            woke = clock.run_time(sleeps.time(name, at))
            how = "not measured, but assumed to be right" if (name, at) in sleeps.assumed else "known"
            yield (
                f"node {name[0]} slept from {woke - step:.1f} to {woke:.1f} s, and its later times are corrected for "
                "that; it counts as up meanwhile, so the events that it missed count as lost. The length of its "
                f"sleep is {how} to {sleeps.wrong[name, at]:.3f} s, which the clocks' bound includes"
            )
        for at, step in sleeps.unknown.get(name, ())[:NAMED]:
            yield (
                f"node {name[0]}: its wall clock jumped ahead by {step:.1f} s at "
                f"{clock.run_time(sleeps.time(name, at)):.1f} s, and no datagram tells why: the clock was set, or the "
                "host slept; if it slept, its records on one side of that time are off by as much"
            )


def _short(duration: float) -> list[str]:
    """What has no time left to be delivered in is not counted: of a short run, nothing is."""
    if duration > DEADLINE:
        return []
    return [
        f"the records cover {duration:.1f} s, and an event counts only if {DEADLINE:g} s remain to deliver it: "
        "none counts; let the nodes run longer"
    ]


def _notes(surveys: dict[NodeId, Survey], aligned: Aligned, writer: _Writer, gathered: _Gathered) -> Iterator[str]:
    for why, count in Counter(why for found in surveys.values() for why in found.wrong.values() if why).items():
        nodes = [node for node, found in surveys.items() if why in found.wrong.values()]
        yield f"{counted(count, 'line')} of {of_nodes(nodes)} left out: {why}"
    yield from clockdoubts.disputes(aligned)
    if writer.moved:
        yield (
            f"{counted(writer.moved, 'delivery', 'deliveries')} moved to the time of publication: clocks that are "
            f"a little off put them up to {1000 * writer.furthest:,.1f} ms before it"
        )
    yield from writer.namesakes.notes()
    if writer.untold:
        yield (
            f"{counted(writer.untold, 'delivery', 'deliveries')} of events from lives that are not here: their "
            "publication times come from a clock that cannot be aligned with the others"
        )
    yield from checksum_notes(surveys, aligned.clocks)
    usual = logs.rhythm(life for found in surveys.values() for life in found.lives if life.name in aligned.clocks)
    lives = {life.name for found in surveys.values() for life in found.lives}.union(*gathered.heard.values())
    for node, found in surveys.items():
        yield from file_notes(node, found, aligned.clocks)
        yield from hop_notes(node, found, aligned.clocks, len(lives))
        yield from hole_notes(node, found, aligned.clocks, gathered.sleeps, usual)


def _told(clocks: dict[LifeId, Clock]) -> list[dict[str, object]]:
    """For the manifest."""
    return [
        {
            "node": node,
            "epoch": epoch,
            "by": clock.by,
            "wrong": round(clock.wrong, 6) if math.isfinite(clock.wrong) else None,
        }
        for (node, epoch), clock in sorted(clocks.items())
    ]


def _walls(lives: dict[LifeId, Life], clocks: dict[LifeId, Clock]) -> list[tuple[float, NodeId]]:
    """Unix time at time 0 of the run by each node's wall clock. The last counts: one that stood still is late."""
    return sorted(
        (wall - clock.offset(lives[name].first), name[0])
        for name, clock in clocks.items()
        if (wall := lives[name].wall) is not None and clock.by != WALL
    )


def _dated(walls: Sequence[tuple[float, NodeId]]) -> Iterator[str]:
    """Wall clocks that disagree: some stood still, or the latest is ahead, as a clock chip on local time is."""
    if behind := sorted({node for wall, node in walls if walls[-1][0] - wall > CONFIRMED}):
        yield (
            f"the walk is dated by the wall clock of node {walls[-1][1]}, which is up to "
            f"{walls[-1][0] - walls[0][0]:,.0f} s ahead of {of_nodes(behind)}: records are aligned, but captures "
            "keep the times of the clock that stamped them"
        )


def _reset(lives: dict[LifeId, Life]) -> Iterator[str]:
    """Wall clocks that were set while their node ran. They may agree with the others only in the end. The analysis
    itself notes captures from a clock that was never set."""
    steps = {}
    for name, life in lives.items():
        if walls := [wall for wall in life.walls[:1] + life.confirmed_walls if wall + life.first >= BORN]:
            steps[name] = max(walls) - min(walls)
    if nodes := sorted({name[0] for name, step in steps.items() if step > CONFIRMED}):
        yield (
            f"{of_nodes(nodes)}: the wall clock moved by up to {max(steps.values()):,.0f} s during the walk: captures "
            "keep the times of the clock that stamped them, so those from before are off by as much"
        )


def _names(sources: Sequence[Path]) -> str:
    return ", ".join(map(str, sources[:3])) + (" and others" if len(sources) > 3 else "")

"""The sides of a comparison: which runs may stand beside each other, and which are of one kind.

What a comparison is about may differ: the world, the node's settings, how a world is set up. All
else must be the same, the movement too: hosts, radio, workload, faults, duration, window. Runs of
one side differ by their seed alone.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.analysis import RULES
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import fingerprints
from roamcast.analysis.io.run import Run, read, some, version_notes
from roamcast.analysis.metrics import registry
from roamcast.analysis.metrics.facts import Families, Sent
from roamcast.analysis.metrics.registry import FAMILIES
from roamcast.analysis.quality.notes import Info, of_summary
from roamcast.analysis.report.text import SAFETY, UNSAFE
from roamcast.mobility import plugins
from roamcast.mobility.io.trace import CONTACTS
from roamcast.mobility.models import MODELS
from roamcast.topologies.schema.obstacles import FOOTPRINTS
from roamcast.topologies.schema.worlds import TOPOLOGY
from roamcast.util.checksums import checksum_matches, fingerprint

if TYPE_CHECKING:
    from roamcast.analysis.io.study_table import Table

SETTINGS = ("run.world", "node.", "netns.")  # keys that a comparison may be about
# Keys by which runs of one setting may differ: they say what is drawn, what is kept or when a run is valid, and change
# no number.
FREE = ("run.seed", "run.journal", "run.capture", "run.capture_most", "run.fidelity.")
COMPARED = (*SETTINGS, *FREE, "run.name", "parts.")  # keys by which the sides may differ; [parts] follows from [node]
TRACE, LOG = "trace.movements.gz", "publications.csv"
REPLAYED = {
    TRACE: "the hosts move differently from those in",  # file of a run -> what to say of two that differ
    CONTACTS: "the contacts differ from those in",
    LOG: "the publication log differs from the one in",
    FOOTPRINTS: "the obstacles differ from those in",
    TOPOLOGY: "the script that built the network differs from the one in",
}
# What the analysis takes from a manifest. The rest, such as the time of day, differs between two equal runs.
DECIDING = ("outcome", "ended", "reason", "world", "notes", "clocks", "nodes", "never_up", "path_loss")
REAL_TIME = "real time"
ONE_SCENARIO = "only runs of one scenario can be compared"
_NOTHING = object()


@dataclass(frozen=True)
class Member:
    """One run of a side: an analysed one, or a row of a study's table."""

    path: Path  # its run directory, or the study's folder
    name: str  # of the scenario, or of the study's folder
    seed: int
    keys: dict[str, object] = field(repr=False)  # the scenario's values by dotted key
    numbers: dict[str, float] = field(repr=False)  # metrics by key
    correct: bool
    notes: tuple[str, ...] = ()
    invalid_because: Sequence[str] = ()  # of an analysed run
    version: tuple[str | None, str | None] = (None, None)  # of Roamcast, and its commit, by which it was run
    swept: bool = False  # a row of a study's table: its keys are those that settings give, and it has no run directory
    clock: str = ""  # as `clock_of` names it

    @property
    def settings(self) -> dict[str, object]:
        """What may tell one side from the other."""
        return self.keys if self.swept else settings_of(self.keys)


@dataclass(frozen=True)
class Side:
    label: str
    members: tuple[Member, ...]
    notes: tuple[str, ...] = ()  # on runs that are not among them, or on all runs

    @property
    def seeds(self) -> list[int]:
        return [member.seed for member in self.members]

    def values(self, key: str) -> dict[int, float]:
        """The number by seed, of the runs that have it."""
        found = {m.seed: m.numbers.get(key, math.nan) for m in self.members}
        return {seed: value for seed, value in found.items() if not math.isnan(value)}


def sides(
    left: Sequence[Path | str],
    right: Sequence[Path | str],
    needed: Sequence[str],
    say: Callable[[str], None] = lambda sentence: None,
    version: str | None = None,
) -> list[Side]:
    """Read the runs and lay them out on two or more sides; `needed` are the numbers that each must have.

    Without `right`, two runs are a side each and more are parted by their settings; one folder of a study has a side
    for each setting. A run without an analysis, or with one that lacks a number, is analysed, after `say` was told.
    `version` is this Roamcast's; runs of another get a note.
    Raises AnalysisError: runs of different scenarios (it names the first key that differs), one run twice, not two
    kinds of settings.
    """
    if len(left) == 1 and not right and (Path(left[0]) / "runs.parquet").exists():
        return _of_study(Path(left[0]))
    found = [(path, read(path)) for path in (*left, *right)]
    same_scenario([run for _, run in found])
    parts = (
        [[run for _, run in found[: len(left)]], [run for _, run in found[len(left) :]]]
        if right
        else _parted([run for _, run in found])
    )
    for part in parts:
        _one_kind(part)
    twice = Counter(run.path.resolve() for part in parts for run in part)
    summaries = {run.path: _summary_of(run, needed, say) for part in parts for run in part}
    _same_window({run.path: summaries[run.path]["window"] for part in parts for run in part})
    members = [tuple(_member(run, summaries[run.path], version) for run in part) for part in parts]
    labels = _strategies([part[0].settings for part in members]) or (
        _labels(members[0][0].settings, members[1][0].settings)
        if len(members) == 2
        else _several_labels([part[0].settings for part in members])
    )
    both = [f"{path} is on both sides, and is compared with itself" for path, times in twice.items() if times > 1]
    runs = [run for _, run in found]
    notes = (*both, *unlike_parts(runs), *unchecked(runs, (TRACE, CONTACTS)))  # compare.py tells of the movement
    return [Side(label, part, () if at else notes) for at, (label, part) in enumerate(zip(labels, members))]


def _of_study(folder: Path) -> list[Side]:
    """A side for each setting of a study; failed runs are left out, with a note."""
    from roamcast.analysis.io import study_table as table

    found = table.read(folder)
    parted: dict[str, list[Member]] = {setting: [] for setting in found.settings}
    failed: Counter[str] = Counter()
    noted = Counter(row.setting for row in found.rows if row.notes)
    for row in found.rows:
        if row.failed:
            failed[row.setting] += 1
            continue
        correct = all(row.numbers.get(key) == 0 for key in SAFETY)
        parted[row.setting].append(
            Member(folder, folder.name, row.seed, dict(row.values), dict(row.numbers), correct, swept=True)
        )
    if empty := [setting for setting, members in parted.items() if not members]:
        raise AnalysisError(f"{folder}: all runs of the setting {empty[0]} failed; let `roamcast sweep` run them again")
    if len(parted) < 2:
        raise AnalysisError(f"{folder}: has one setting; a comparison needs two")
    return [
        Side(
            setting,
            tuple(members),
            (
                *([f"{folder}: {table.EDITED}"] if found.edited else []),
                *(() if at else _unread(folder, found)),
                *(
                    [f"{setting}: {failed[setting]} of {failed[setting] + len(members)} runs failed and are left out"]
                    if failed[setting]
                    else []
                ),
                *(
                    [Info(f"{setting}: {noted[setting]} of {len(members)} runs have notes, in the column notes")]
                    if noted[setting]
                    else []
                ),
            ),
        )
        for at, (setting, members) in enumerate(parted.items())
    ]


def _unread(folder: Path, found: Table) -> Iterator[str]:
    """Metrics that are not compared, because only the study has them, or only this command."""
    if found.unknown:
        yield (
            f"{folder}: unknown columns are left out: {some(found.unknown)}; for metrics from outside, set "
            "ROAMCAST_METRICS as for the sweep"
        )
    if lacking := [one.key for one in registry.METRICS if one.compared and one.key not in found.rows[0].numbers]:
        yield f"{folder}: has no column for {some(lacking)}; run the study again with `roamcast sweep`"


def differing(left: dict[str, object], right: dict[str, object]) -> list[str]:
    """The keys whose values differ, in the order of the scenario."""
    return [k for k in {**left, **right} if not _same(k, left.get(k, _NOTHING), right.get(k, _NOTHING))]


def _same(key: str, one: object, other: object) -> bool:
    """In a workload the type matters, too: true is not 1, and `uniform = [0, 1]` draws only whole numbers."""
    return one == other and (not key.startswith("workload.") or repr(one) == repr(other))


def flat(table: object, key: str = "") -> dict[str, object]:
    """A scenario's values by dotted key; tables in a list have its place in brackets."""
    if isinstance(table, dict) and (table or not key):
        return {
            k: v for name, inner in table.items() for k, v in flat(inner, f"{key}.{name}" if key else str(name)).items()
        }
    if isinstance(table, list) and table and isinstance(table[0], dict):
        return {k: v for place, inner in enumerate(table) for k, v in flat(inner, f"{key}[{place}]").items()}
    return {key: table}


def _under(key: str, some: tuple[str, ...]) -> bool:
    return any(key == name or (name.endswith(".") and key.startswith(name)) for name in some)


def fixed(run: Run, free: tuple[str, ...]) -> dict[str, object]:
    """The values of a run's scenario by dotted key, but those by which it may differ from others: keys, or sections
    (`node.`)."""
    return {k: v for k, v in (flat(run.scenario) | _orders(run.scenario)).items() if not _under(k, free)}


def _orders(table: object, key: str = "") -> dict[str, object]:
    """The drawn attributes of each event. They take turns at one stream, so in another order they get other values."""
    if isinstance(table, list):
        return {k: v for place, inner in enumerate(table) for k, v in _orders(inner, f"{key}[{place}]").items()}
    if not isinstance(table, dict):
        return {}
    if key.startswith(".workload.") and key.endswith(".event"):
        return {f"{key[1:]}, order of draws": [name for name, value in table.items() if isinstance(value, dict)]}
    return {k: v for name, inner in table.items() for k, v in _orders(inner, f"{key}.{name}").items()}


def same_scenario(runs: Sequence[Run]) -> None:
    if len(runs) < 2:
        raise AnalysisError("one run is not enough to compare; give two run directories, or several per side")
    first = runs[0]
    for run in runs:
        _must_agree(first, run)
    must_replay_alike(runs, ONE_SCENARIO)


def must_replay_alike(runs: Sequence[Run], cure: str) -> None:
    """What runs follow or replay has one name in all run directories, so its content is compared: the movement, a log
    of publications, a model from outside. Raises AnalysisError."""
    for run in runs:
        if (model := _model(run)) != (wanted := _model(runs[0])):
            raise AnalysisError(
                f"{run.path}: mobility.name: found {_of_model(model)}, and {_of_model(wanted)} in "
                f"{runs[0].path}; {cure}"
            )
    known: dict[tuple[str, int | None], tuple[str, Run]] = {}
    for run in runs:
        # of a model each seed has its own movement; of a trace or of fixed places there is one
        own = moves_by_seed(run)
        for name, what in REPLAYED.items():
            if (print_ := _fingerprint(run, name)) is None:
                continue
            which = run.seed if own and name in (TRACE, CONTACTS) else None
            wanted_print, other = known.setdefault((name, which), (print_, run))
            if print_ != wanted_print:
                raise AnalysisError(f"{run.path}: {name}: {what} {other.path}; {cure}")


def unchecked(runs: Sequence[Run], but: Sequence[str] = ()) -> list[str]:
    """Notes on files that several runs must have in common, and that a scenario names but its run directory lacks."""
    return [
        f"{run.path} has no {name}: there is no way to check that it followed the same one as the other runs"
        for run in (runs if len(runs) > 1 else ())
        for name in REPLAYED
        if name not in but and name in flat(run.scenario).values() and not (run.path / name).is_file()
    ]


def moves_by_seed(run: Run) -> bool:
    """Whether the run's movement comes from a model that depends on the seed."""
    tables = (run.scenario.get("mobility", {}), *run.per_host("mobility").values())
    models = [MODELS.get(str(table.get("model"))) for table in tables]
    return any(model and model.seeded for model in models) or _model(run) is not None


def _model(run: Run) -> dict[str, object] | None:
    """The model from outside that made the movement, by the manifest, with code and parameters; None for any other."""
    found = [part for part in _parts(run) if part.get("key") == "mobility.name"]
    return {"code": _code(found[0]), **{key: found[0].get(key) for key in ("name", "parameters")}} if found else None


def _code(part: dict[str, Any]) -> str:
    """The digest of a part with its other modules, if it has some."""
    return str(part.get("code", part.get("sha256")))


def _parts(run: Run) -> list[dict[str, Any]]:
    parts = run.manifest.get("parts")
    return [part for part in parts if isinstance(part, dict)] if isinstance(parts, list) else []


def unlike_parts(runs: Sequence[Run]) -> list[str]:
    """Notes on parts from outside whose code changed between the runs. Their scenarios have only the name."""
    codes: dict[str, dict[str, Run]] = {}
    for run in runs:
        for part in _parts(run):
            codes.setdefault(f"{part.get('key')} = {part.get('name')}", {}).setdefault(_code(part), run)
    return [
        f"the runs have different code for {what}: "
        + ", ".join(f"{code[:8]} ({run.path.name})" for code, run in found.items())
        for what, found in codes.items()
        if len(found) > 1
    ]


def _of_model(model: dict[str, object] | None) -> str:
    if model is None:
        return "no model"
    return f"{model['name']} with {json.dumps(model['parameters'])[:60]}, code {str(model['code'])[:8]}"


def _must_agree(first: Run, run: Run) -> None:
    one, other = fixed(first, COMPARED), fixed(run, COMPARED)
    for key in differing(one, other)[:1]:
        raise AnalysisError(
            f"{run.path}: {key}: found {_shown(other, key)}, and {_shown(one, key)} in {first.path}; "
            f"{ONE_SCENARIO} (world and [node] may differ)"
        )


def _shown(keys: dict[str, object], key: str) -> str:
    text = json.dumps(keys[key]) if key in keys else "nothing"
    return text if len(text) <= 60 else text[:57] + "..."


def _fingerprint(run: Run, name: str) -> str | None:
    """Of a file that a run followed or replayed; None where that is not there (any more)."""
    try:
        with gzip.open(run.path / name) if name in (TRACE, CONTACTS) else open(run.path / name, "rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except FileNotFoundError:
        return None
    except (OSError, EOFError) as error:
        raise AnalysisError(f"{run.path / name}: cannot be read: {error}") from None


def _parted(runs: Sequence[Run]) -> list[list[Run]]:
    """By settings, in the order in which they were given."""
    if len(runs) == 2:
        return [[runs[0]], [runs[1]]]
    kinds: list[tuple[dict[str, object], list[Run]]] = []
    for run in runs:
        settings = settings_of(flat(run.scenario))
        same = next((part for known, part in kinds if known == settings), None)
        if same is None:
            kinds.append((settings, [run]))
        else:
            same.append(run)
    if len(kinds) == 1:
        raise AnalysisError(
            "all these runs have the same world and node settings; say which to compare with which: "
            "roamcast compare RUN ... --with RUN ..."
        )
    return [part for _, part in kinds]


def settings_of(keys: dict[str, object]) -> dict[str, object]:
    """Of a scenario's keys those that a comparison may be about. How namespaces are set up matters only where there are
    any."""
    real = keys.get("run.world") in ("netns", "hwsim", "mininet")
    return {k: v for k, v in keys.items() if _under(k, SETTINGS) and (real or not k.startswith("netns."))}


def _one_kind(runs: Sequence[Run]) -> None:
    """A mean over runs of one side is over seeds and over nothing else."""
    seen: dict[int, Run] = {}
    first = _kind(runs[0])
    for run in runs:
        settings = _kind(run)
        if run.seed in seen:
            raise AnalysisError(
                f"{run.path}: run.seed: found {run.seed}, as in {seen[run.seed].path} on the "
                "same side; give one run of each seed"
            )
        seen[run.seed] = run
        for key in differing(first, settings)[:1]:
            raise AnalysisError(
                f"{run.path}: {key}: found {_shown(settings, key)}, and {_shown(first, key)} in "
                f"{runs[0].path} on the same side; runs on one side may differ only in their seed"
            )


def _kind(run: Run) -> dict[str, object]:
    """What all runs of one side share: the settings, and the files of parts from outside."""
    keys = flat(run.scenario)
    return settings_of(keys) | {k: v for k, v in keys.items() if k.startswith("parts.")}


def _same_window(windows: dict[Path, Sequence[float]]) -> None:
    """A run that was cut short measured less."""
    (first, wanted), *others = windows.items()
    for path, window in others:
        if (window[0], window[1]) != (wanted[0], wanted[1]):
            spans = [f"{low:g}-{high:g} s" for low, high in (window, wanted)]
            raise AnalysisError(
                f"{path}: measured {spans[0]}, and {first} {spans[1]}: one of "
                "them was cut short; leave it out, or run it again"
            )


def _member(run: Run, found: dict[str, Any], version: str | None) -> Member:
    """A run and what its analysis wrote."""
    numbers = {k: math.nan if v is None else float(v) for k, v in found["numbers"].items()}
    numbers |= registry.numbers(families_sent(run, numbers.get("deliveries", 0)))
    return Member(
        run.path,
        run.name,
        run.seed,
        flat(run.scenario),
        numbers,
        bool(found["correct"]),
        tuple(dict.fromkeys([*of_summary(found), *version_notes(run, version)])),
        run.invalid_because,
        (run.manifest.get("roamcast"), run.manifest.get("commit")),
        clock=clock_of(run),
    )


def clock_of(run: Run) -> str:
    """Whether a real-time world ran in a guest's virtual time, which its scenario does not say."""
    guest = (run.manifest.get("fidelity") or {}).get("virtual_time")
    return f"virtual time in {str(guest)[:20]}" if guest else REAL_TIME


def _summary_of(run: Run, needed: Sequence[str], say: Callable[[str], None]) -> dict[str, Any]:
    """What an analysis wrote, which is made where it is not there, after `say` was told."""
    from roamcast.analysis import analyse

    found = _summary(run, needed)
    if found is None:
        say(f"{run.path} has no up-to-date analysis by this version: analysing it first")
        analyse(run.path)
        found = _summary(run, needed)
        if found is None:
            raise AnalysisError(f"{run.path / 'summary.json'}: the analysis left no readable numbers there")
    return found


def _summary(run: Run, needed: Sequence[str]) -> dict[str, Any] | None:
    """What an analysis wrote; None if it is not there, of another version, or of a run that went on or was changed
    after it."""
    try:
        found = json.loads((run.path / "summary.json").read_text())
        whole = (
            found["rules"] == RULES
            and all(key in found["numbers"] for key in needed)
            and not any(value is not None and math.isinf(value) for value in found["numbers"].values())
            and [math.isfinite(end) for end in found["window"]] == [True, True]
            and isinstance(found["correct"], bool)
            and isinstance(found["notes"], list)
        )
        written = (run.path / "summary.json").stat().st_mtime
        ended = found["ended"]
    except (OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError):
        return None
    gone_on = (
        not math.isnan(run.ended)
        and ended != min(run.duration, run.ended)
        or any(log.stat().st_mtime > written for log in run.logs if log.is_file())
    )
    changed = outdated(run, found) or not as_ingested(run)
    return found if whole and not gone_on and not changed and run.tables.is_dir() else None


def outdated(run: Run, summary: Mapping[str, Any]) -> bool:
    """Whether a summary was edited, or is of other files than the run has now. Captures may go, to save room: their
    numbers hold."""
    if not checksum_matches(summary):
        return True
    digests = {"scenario_sha256": run.digest, "inputs_sha256": inputs(run)}
    known, now = summary.get("captures"), captures(run)
    return any(summary.get(key) != digest for key, digest in digests.items()) or (
        isinstance(known, dict) and any(known.get(name) != print_ for name, print_ in now.items())
    )


def captures(run: Run) -> dict[str, str | None]:
    """The fingerprint of each file in the folder of captures, by name."""
    return {path.name: fingerprint(path) for path in sorted((run.path / "captures").glob("*"))}


def inputs(run: Run) -> str:
    """A digest of what decides a run's numbers besides its scenario: its records, its manifest, its movement, and the
    code of metrics from outside. The tables cannot vouch for a summary, because `ingest` renews them without it."""
    logs = [(log.name, fingerprint(log)) for log in (*run.logs, run.path / TRACE)]
    code = sorted(map(plugins.source_digest, plugins.discover(plugins.METRICS)))
    during = run.manifest.get("fidelity", {}).get("notes")
    manifest = [*map(run.manifest.get, DECIDING), during, run.invalid_because, run.links_unknown, run.began]
    manifest += [note for note in run.notes if note in (fingerprints.EDITED, fingerprints.UNSEALED)]
    return hashlib.sha256(json.dumps([logs, manifest, code]).encode()).hexdigest()


def caveats(run: Run) -> list[str]:
    """What a figure that is drawn from a run's tables must say about them."""
    if (found := _summary(run, ())) is None:
        return [f"{run.path} has changed since its analysis, or another version made it; analyse it again"]
    unsafe = [] if found["correct"] else [UNSAFE]
    return [type(note)(f"{run.path}: {note}") for note in (*unsafe, *of_summary(found))]


def check_outcomes(folder: Path, pairs: int) -> None:
    """Raises AnalysisError if the run's summary counted other than the `pairs` that its table `outcomes` holds now."""
    try:
        expected = int(json.loads((folder / "summary.json").read_text())["numbers"]["expected"])
    except (OSError, ValueError, TypeError, KeyError, OverflowError):
        return  # nothing to compare with
    if expected != pairs:
        raise AnalysisError(
            f"{folder}: found {pairs:,} expected pairs in tables/outcomes.parquet and {expected:,} in summary.json; "
            f"analyse it again: roamcast analyse {folder}"
        )


def as_ingested(run: Run) -> bool:
    """Whether the records are those of the tables: a file that was put in the place of another keeps its own time of
    change. And whether the tables are those that were made of them."""
    try:
        state = json.loads((run.tables / "ingested.json").read_text())
        files = state["records"]["files"]
        if not checksum_matches(state):  # an edit may have removed the checksums below
            return False
        if "checksum" in state and state["checksum"] != fingerprints.ingested(run.tables, state["kinds"]):
            return False
        if "drawn" in state and state["drawn"] != fingerprints.checksum(run.tables, *fingerprints.DRAWN):
            return False
    except (OSError, ValueError, TypeError, KeyError):
        return False
    return bool(files == {log.name: fingerprints.sign(log) for log in run.logs if log.is_file()})


def families_sent(run: Run, deliveries: float) -> Families:
    """What was sent by family of messages, from the table that the analysis wrote."""
    from pyarrow import Table, compute, parquet
    from pyarrow.fs import LocalFileSystem

    from roamcast.node.schema.record_values import message_families

    known = message_families()
    path = run.tables / "traffic.parquet"
    told = path.exists()  # a kind of record that was never met has no table
    sent: dict[str, tuple[float, float]] = dict.fromkeys(FAMILIES, (0, 0) if told else (math.nan, math.nan))
    if told:
        lines = compute.list_flatten(
            parquet.read_table(str(path.resolve()), columns=["sent"], partitioning=None, filesystem=LocalFileSystem())[
                "sent"
            ]
        ).combine_chunks()
        by_type = Table.from_struct_array(lines).group_by("type").aggregate([("messages", "sum"), ("bytes", "sum")])
        for row in by_type.to_pylist():
            messages, size = sent[family := known.get(row["type"], "other")]
            sent[family] = (messages + row["messages_sum"], size + row["bytes_sum"])
    return Families({family: Sent(deliveries, messages, size) for family, (messages, size) in sent.items()})


def _strategies(settings: Sequence[dict[str, object]]) -> list[str]:
    """The sides' strategies, if they tell the sides of one world apart. Other keys may apply to only some of them."""
    names = [str(one.get("node.strategy", "unset")) for one in settings]
    one_world = all(one.get("run.world") == settings[0].get("run.world") for one in settings)
    return names if one_world and len(set(names)) == len(names) else []


def _labels(left: dict[str, object], right: dict[str, object]) -> tuple[str, str]:
    """What tells the sides apart, short enough for the head of a column."""
    keys = differing(left, right)
    if "run.world" in keys:
        return str(left["run.world"]), str(right["run.world"])
    if len(keys) == 1:
        name = keys[0].rpartition(".")[2]
        both = [side.get(keys[0], "unset") for side in (left, right)]
        labels = [value if isinstance(value, str) and value else f"{name} {json.dumps(value)}" for value in both]
        if max(map(len, labels)) <= 24:
            return labels[0], labels[1]
    return "left", "right"


def _several_labels(settings: Sequence[dict[str, object]]) -> list[str]:
    """Likewise for more than two sides: the values that tell them apart, or letters where those are too long."""
    keys = list(dict.fromkeys(key for one in settings for other in settings for key in differing(one, other)))
    if "run.world" in keys:  # what only some worlds know goes without saying
        keys = [key for key in keys if not key.startswith("netns.")]
    labels = [
        ", ".join(
            value
            if isinstance(value := one.get(key), str) and value
            else f"{key.rpartition('.')[2]} {json.dumps(value)}"
            for key in keys
        )
        for one in settings
    ]
    short = max(map(len, labels)) <= 40 and len(set(labels)) == len(labels)
    return labels if short else [f"setting {at}" for at in range(1, len(settings) + 1)]

"""Reads all files of [imported]."""

from pathlib import Path

from roamcast.experiments.imported import captures, clocks, receivers, tables
from roamcast.experiments.imported.traffic import ExperimentError, Traffic
from roamcast.mobility import TraceError
from roamcast.node.filters import FilterError, parse
from roamcast.topologies.scenario.inputs.error import options_hint
from roamcast.topologies.scenario.schema.imported import FILE_KEYS, Imported
from roamcast.util.garbage_collection import paused_gc
from roamcast.util.stages import stage


@paused_gc()
def read(imported: Imported) -> Traffic:
    """Return an experiment's traffic on one clock. Raises RoamcastError."""
    with stage("read the experiment"):
        traffic = _read_files(imported)
    if imported.filter is not None:
        _select(traffic, imported.filter)
    with stage("align the clocks"):
        clocks.synchronize(traffic, imported)
    receivers.assign(traffic, imported)
    return traffic


def _read_files(imported: Imported) -> Traffic:
    try:
        traffic = captures.read_traffic(imported) if imported.captures else tables.read_traffic(imported)
        if imported.subscriptions:
            tables.add_subscriptions(traffic, imported)
    except TraceError as error:
        keys = (key for key in FILE_KEYS if (name := getattr(imported, key)) and error.path.is_relative_to(Path(name)))
        hint = options_hint(error.problem, f"imported.{next(keys, 'publications')}_options")
        raise ExperimentError(f"{error}{hint}") from None
    return traffic


def _select(traffic: Traffic, text: str) -> None:
    try:
        selection = parse(text)
    except FilterError as error:
        raise ExperimentError(f"imported.filter: {error}") from None
    matches = [selection.matches(publication.attributes) for publication in traffic.publications]
    if not any(matches):
        example = ", ".join(f"{name} = {value!r}" for name, value in traffic.publications[0].attributes.items())
        raise ExperimentError(f"imported.filter: matches no publication; the first has {example}")
    traffic.notes.append(f"{sum(matches):,} of {len(matches):,} publications match the filter")
    traffic.keep(matches)

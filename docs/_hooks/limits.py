"""The table of limits in the reference. Each value is the constant that the code checks."""

from collections.abc import Iterator

from roamcast import api, toml_file
from roamcast.extensions.deployment import logs
from roamcast.mobility import contacts
from roamcast.mobility.io import jsonfile, samples, textfile, xmlfile
from roamcast.mobility.io.contacts import common
from roamcast.mobility.io.tables import delimited, workbook
from roamcast.mobility.models import model, waypoint
from roamcast.mobility.obstacles import feature
from roamcast.node.host.keys import keyfile
from roamcast.topologies.scenario import loader, study
from roamcast.topologies.scenario.inputs import publications
from roamcast.topologies.scenario.schema import distributions, run, workload, worlds
from roamcast.topologies.scenario.validation import churn, stabilization
from roamcast.topologies.scenario.validation import workload as planning

MIB = 1 << 20
_RATIO = f"unpacked to packed size, above {textfile.RATIO_EXEMPT_BYTES // MIB} MiB of text"
LIMITS = {
    "TOML file": {
        "MiB": toml_file.MAX_BYTES // MIB,
        "MiB of a key file or roster": keyfile.MAX_BYTES // MIB,
        "parts of a dotted key": toml_file.MAX_KEY_PARTS,
        "lists and inline tables inside each other": toml_file.MAX_DEPTH,
        "levels of `base`": loader.MAX_BASES,
    },
    "scenario": {
        "hosts": run.MAX_HOSTS,
        "hosts with `[mininet]`": worlds.MAX_STATIONS,
        "MiB of `mininet.topology`": worlds.MAX_SCRIPT_BYTES // MIB,
        "expected restarts from `[churn]`": churn.MAX_RESTARTS,
        "faults that corrupt": stabilization.MAX_CORRUPTIONS,
        "steps to generate a model's movement": model.MAX_STEPS,
        "waypoints of a model's movement": waypoint.MAX_WAYPOINTS,
        "pairs of hosts in range at once": contacts.MAX_PAIRS,
        "corners of obstacles": feature.MAX_CORNERS,
    },
    "workload": {
        "expected publications": planning.MAX_EVENTS,
        "events in a burst, on average": planning.MAX_BURST,
        "bytes of a payload": workload.MAX_PAYLOAD,
        "filters of one host": workload.MAX_FILTERS,
        "subscriptions and unsubscriptions": planning.MAX_CHANGES,
        "planned entries of all hosts": planning.MAX_PLANNED,
        "values of a discrete distribution": distributions.MAX_VALUES,
    },
    "study": {
        "runs": study.MAX_RUNS,
        "settings": study.MAX_SETTINGS,
        "seeds of `run`, which keeps a directory for each": api.MAX_KEPT_SEEDS,
        "characters of a label": study.MAX_LABEL_LENGTH,
    },
    "trace or table": {
        "MiB of unpacked text": textfile.MAX_BYTES // MIB,
        "MiB of one line": textfile.MAX_LINE // MIB,
        "MiB of JSON": jsonfile.MAX_JSON_BYTES // MIB,
        f"{_RATIO}, for gzip and Parquet": textfile.MAX_GZIP_RATIO,
        f"{_RATIO}, for xz": textfile.MAX_XZ_RATIO,
        "XML elements inside each other": xmlfile.MAX_DEPTH,
        "hosts": textfile.MAX_HOSTS,
        "characters of a host's name": samples.MAX_NAME,
        "positions, in formats with one per record": samples.MAX_SAMPLES,
        "contacts": common.MAX_RECORDS,
        "magnitude of a time (s) or coordinate (m)": textfile.MAX_MAGNITUDE,
    },
    "table": {
        "rows": samples.MAX_SAMPLES,
        "rows of a publication log": publications.MAX_ROWS,
        "columns": delimited.MAX_COLUMNS,
        "characters of a row": delimited.MAX_ROW,
        "MiB of an unpacked workbook": workbook.MAX_BYTES // MIB,
        "cells of a workbook's sheet": workbook.MAX_CELLS,
    },
    "field test": {"id of a device": logs.MAX_NODE_ID},
}


def table() -> Iterator[str]:
    """Yield the Markdown table."""
    lines = ["| Input | Quantity | At most |", "| --- | --- | ---: |"]
    for kind, limits in LIMITS.items():
        for index, (quantity, value) in enumerate(limits.items()):
            lines.append(f"| {'' if index else kind} | {quantity} | {value:,.0f} |")
    yield "\n".join(lines)

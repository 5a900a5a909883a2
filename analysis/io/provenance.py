"""The inputs of a run that its scenario.toml does not identify.

A run directory holds copies of its trace and other input files under fixed names. The manifest has the names that the
user wrote, and the digests of the copies tell whether two runs are samples of the same setting.
"""

import gzip
import hashlib
from contextlib import suppress
from typing import Any

from roamcast.analysis.io.run import Run
from roamcast.mobility.io.tables.links import LINKS
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS
from roamcast.mobility.models import MODELS
from roamcast.topologies.scenario.file_names import SEED, placeholders
from roamcast.topologies.scenario.schema.churn import SESSIONS
from roamcast.topologies.scenario.schema.obstacles import FOOTPRINTS
from roamcast.topologies.scenario.schema.worlds import TOPOLOGY

DIGEST_LENGTH = 12
# The scenario key that names the original of each copy.
_SOURCE_KEYS = {
    "publications": "workload.log",
    "obstacles": "radio.obstacles.file",
    "script": "mininet.topology",
    "sessions": "churn.trace",
    "links": "radio.links",
    "movement": "mobility.trace",
    "contacts": "mobility.trace",
}


def user_scenario(run: Run) -> dict[str, Any]:
    """Return the run's scenario, without a table [mobility] that only describes the run's copy of the movement."""
    if any(key.startswith("mobility.") for key in as_written(run)):
        return {name: table for name, table in run.scenario.items() if name != "mobility"}
    return dict(run.scenario)


def as_written(run: Run) -> dict[str, Any]:
    """Return the user's values of the keys that the run has rewritten, and a study's parameters, by dotted key."""
    return dict(run.manifest.get("as_written", {}))


def input_files(run: Run) -> dict[str, str]:
    """Return the names of the files that the run read, by dotted key. Unlike `as_written`, they have no placeholder."""
    return dict(run.manifest.get("input_files", {}))


def provenance(run: Run) -> dict[str, Any]:
    """Return dotted keys that complete the run's scenario. Their values are the same for every seed."""
    keys = as_written(run)
    if (trace := run.manifest.get("trace")) and not run.links_only:
        keys.setdefault("mobility.trace", trace)
    if guest := (run.manifest.get("fidelity") or {}).get("virtual_time"):
        keys["run.virtual_time"] = guest
    for plugin in run.manifest.get("parts", ()):
        keys[plugin["key"]] = plugin["name"]
        keys |= {f"mobility.parameters.{name}": value for name, value in plugin.get("parameters", {}).items()}
        keys[f"sha256.{plugin['name']}"] = plugin.get("code", plugin["sha256"])[:DIGEST_LENGTH]
    log = run.scenario.get("workload", {}).get("log", "publications.csv")
    files = {"publications": log, "obstacles": FOOTPRINTS, "script": TOPOLOGY, "sessions": SESSIONS}
    if run.scenario.get("radio", {}).get("links") == LINKS:
        files["links"] = LINKS
    if "trace" in run.scenario.get("mobility", {}) and not moves_by_seed(run):
        files |= {"movement": MOVEMENTS, "contacts": CONTACTS}
    for key, name in files.items():
        if SEED in placeholders(str(keys.get(_SOURCE_KEYS[key]))):
            continue
        with suppress(OSError, EOFError), (run.path / name).open("rb") as file:
            content: Any = gzip.GzipFile(fileobj=file) if name.endswith(".gz") else file
            keys[f"sha256.{key}"] = hashlib.file_digest(content, "sha256").hexdigest()[:DIGEST_LENGTH]
    return keys


def moves_by_seed(run: Run) -> bool:
    """Return whether the run's movement comes from a model that depends on the seed."""
    tables = (run.scenario.get("mobility", {}), *run.per_host("mobility").values())
    models = [MODELS.get(str(table.get("model"))) for table in tables]
    is_plugin = any(plugin["key"] == "mobility.name" for plugin in run.manifest.get("parts", ()))
    return is_plugin or any(model and model.seeded for model in models)

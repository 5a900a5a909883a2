"""The records of runs, as the laptop downloads them."""

import base64
import hashlib
import re
import zlib

from roamcast.extensions.deployment.fleet.device.agent.layout import RUNS
from roamcast.extensions.deployment.fleet.device.agent.system import AgentError, as_node_user

RUN_ID = re.compile(r"\d{8}-\d{6}")
RUN_FILES = re.compile(r"\d+\.jsonl(\.\d+)?|scenario\.toml|(run|starts|management)\.json")
CHUNK = 1 << 20  # Bytes of a file that are read at once.


@as_node_user()
def check_run_folder(run: str) -> None:
    """Raise AgentError if a link has taken the place of a run's folder."""
    for folder in (RUNS, RUNS / run):
        if folder.is_symlink():
            raise AgentError(f"{folder} is a link; remove it, and rewrite the card unless you made the link yourself")


@as_node_user()
def list_runs() -> list[str]:
    """Return the ids of the runs that have records."""
    return sorted({path.parent.name for path in RUNS.glob("*/*.jsonl") if path.stat().st_size})


@as_node_user()
def list_files(run: str) -> dict[str, int]:
    """Return the size of each file that belongs to a run's records."""
    return {path.name: path.stat().st_size for path in (RUNS / run).glob("*") if RUN_FILES.fullmatch(path.name)}


@as_node_user()
def checksum(path: str, size: int) -> str:
    """Return the SHA-256 of a file's first `size` bytes."""
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while data := file.read(min(CHUNK, size - file.tell())):
            digest.update(data)
    return digest.hexdigest()


@as_node_user()
def read(path: str, offset: int) -> str:
    """Return a chunk of a file, compressed."""
    with open(path, "rb") as file:
        file.seek(offset)
        return base64.b64encode(zlib.compress(file.read(CHUNK), 1)).decode()

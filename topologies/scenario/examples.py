"""The shipped scenarios, studies and parts: finding them by name, and copying them for editing."""

import os
import re
import tomllib
from itertools import takewhile
from pathlib import Path

from roamcast import installed
from roamcast.node import schema
from roamcast.node.schema import config
from roamcast.topologies.scenario.errors import ScenarioError, suggest
from roamcast.topologies.scenario.keys import flatten, is_path_key

FOLDER = Path(__file__).parents[1]


def scenarios() -> dict[str, Path]:
    """Return the files of the shipped scenarios, by name."""
    return {path.stem: path for path in sorted(FOLDER.glob("*.toml"))}


def studies() -> dict[str, Path]:
    """Return the files of the shipped studies, by name."""
    return {path.stem: path for path in sorted(FOLDER.glob("studies/*.toml"))}


def strategies() -> dict[str, Path]:
    """Return the files of the strategies whose copies run as plug-ins, by name."""
    return {path.stem: path for folder in installed.files("protocols") for path in sorted(folder.glob("[!_]*.py"))}


def mechanisms() -> dict[str, Path]:
    """Return the files of the built-in repairs and handoffs, whose copies run as plug-ins, by name."""
    return _node_modules("repair") | _node_modules("handoff")


def key_of(name: str) -> str | None:
    """Return the key of [node] that selects the copy of an example, or None if the example is no part."""
    for key in config.builtin_keys().values():
        modules = [choice.part.partition(":")[0] for choice in key.choices.values()]
        if name in strategies() | mechanisms() and any(module.endswith(f".{name}") for module in modules):
            return key.name
    return None


def _node_modules(folder: str) -> dict[str, Path]:
    return {path.stem: path for path in sorted(Path(schema.__file__).parents[1].glob(f"{folder}/[!_]*.py"))}


def locate(name: str | Path, folder: Path = Path()) -> Path:
    """Return the file that `name` means in `folder`, which may not exist.

    An example has a name (`park-30`) and a path in the checkout (`topologies/park-30.toml`). The user's files take
    precedence over both, so a name means the copy `park-30.toml` if there is one.
    """
    path = folder / name
    candidates = [path]
    if shipped := (scenarios() | studies()).get(str(name)):
        candidates += [folder / shipped.name, shipped]
    elif Path(name).is_relative_to(FOLDER.name):
        candidates.append(FOLDER.parent / name)
    return next(filter(os.path.isfile, candidates), path)


def describe(path: Path) -> str:
    """Return the first sentence of an example's opening comment or docstring."""
    comment = takewhile(lambda line: line.startswith(("#", '"""')), path.read_text(encoding="utf-8").splitlines())
    return re.split(r"(?<=[.?]) ", " ".join(line.lstrip('#" ') for line in comment))[0]


def copy(name: str, folder: Path) -> dict[Path, bool]:
    """Copy an example with its bases and traces into `folder`. Those that the user has edited there are kept.

    Returns:
        Whether each file was written, beginning with the example's own.

    Raises:
        ScenarioError: The name is unknown, or `folder` has an edited copy of the example itself. Nothing was written.
        OSError: The folder is not writable.
    """
    known = scenarios() | studies() | strategies() | mechanisms()
    if name not in known:
        remedy = installed.why_missing("choices", f"strategy={name}") or suggest(name, known)
        raise ScenarioError([f"{name}: no such example; {remedy}"])
    copies = {folder / file: data for file, data in _contents(known[name]).items()}
    edited = {path for path, data in copies.items() if path.exists() and path.read_bytes() != data}
    if (own := folder / known[name].name) in edited:
        raise ScenarioError([f"{own}: exists and differs; rename it, or give another folder"])
    folder.mkdir(parents=True, exist_ok=True)
    for path in copies.keys() - edited:
        path.write_bytes(copies[path])
    return {path: path not in edited for path in copies}


def _contents(path: Path) -> dict[str, bytes]:
    """Return a file and the files that it needs by name, with their paths rewritten for a single folder."""
    if path.suffix != ".toml":  # a trace has its parameters in a file beside it
        return {file.name: file.read_bytes() for file in sorted(path.parent.glob(f"{path.name.partition('.')[0]}.*"))}
    text = path.read_text(encoding="utf-8")
    needed: dict[str, bytes] = {}
    for key, value in flatten(tomllib.loads(text)):
        if (key == "base" or is_path_key(key)) and isinstance(value, str):
            needed |= _contents(path.parent / value)
            text = text.replace(f'"{value}"', f'"{Path(value).name}"')  # in the text, to keep the comments
    return {path.name: text.encode()} | needed

"""Folders whose files would shadow real modules if the folder were on `sys.path`."""

import sys
from pathlib import Path

OTHERS = (
    "numpy",
    "pandas",
    "pyspark",
    "pyarrow",
    "scipy",
    "scapy",
    "cloudpickle",
    "py4j",
    "cbor2",
    "trio",
    "pydantic",
    "tomli_w",
    "jinja2",
    "matplotlib",
    "sitecustomize",
    "usercustomize",
    "analysis",
    "cli",
    "node",
    "mobility",
    "emulation",
    "experiments",
    "field",
    "topologies",
)


def poisoned(folder: Path, marker: Path) -> Path:
    """Fill `folder` with a file for each module name, and return it. Importing one appends its name to `marker`."""
    for name in sorted({*sys.stdlib_module_names, *OTHERS} - {"builtins", "sys"}):
        (folder / f"{name}.py").write_text(f"open({str(marker)!r}, 'a').write({name!r} + ' ')\n")
    return folder


def as_installed(folder: Path) -> list[str]:
    """Return the command as pip installs it: a script that Python starts without -P."""
    script = folder / "roamcast"
    script.write_text(
        "import sys\nfrom roamcast.cli.main import main\nif __name__ == '__main__':\n    sys.exit(main())\n"
    )
    return [sys.executable, str(script)]

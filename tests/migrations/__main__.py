"""Write the fixtures of the unreleased formats again, or mark them as released."""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from roamcast.migrations import runs
from roamcast.node import __version__
from roamcast.node.schema import description
from tests.migrations import fixtures, names
from tests.support import stored


def rewrite(kind):
    archive = fixtures.unreleased_archive(kind)
    with tempfile.TemporaryDirectory() as folder:
        fixtures.writer(kind).write(Path(folder))
        stored.pack(Path(folder), archive)
    print(f"wrote {archive}")


def release(kinds):
    """Freeze the fixtures of these kinds, the schema and the reference's names as those of this version.

    The regression check's baseline is renewed too, so that the next changes are compared with this release.
    """
    if missing := names.lacking_upgrade_step():
        sys.exit("these names are gone, but the changelog has no upgrade step for them:\n" + "\n".join(missing))
    if subprocess.call([sys.executable, "-m", "tests.baseline", "--write"], cwd=names.ROOT):
        sys.exit("the regression check found a fault, so nothing was released")
    for kind in kinds:
        archive = fixtures.unreleased_archive(kind)
        archive.rename(archive.with_name(f"{stored.name_of(archive)}-{__version__}{stored.SUFFIX}"))
    if "run" in kinds:
        schema = runs.SCHEMAS / f"{runs.RUN.version}-{__version__}.json"
        schema.write_text(description.to_json(description.describe()), encoding="utf-8")
    names.keep(__version__, names.ROOT / "docs" / "reference")


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.migrations", description=__doc__)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=f"some of {', '.join(fixtures.KINDS)} (default: all)")
    parser.add_argument(
        "--release", action="store_true", help=f"freeze all formats and names as those of {__version__}"
    )
    args = parser.parse_args()
    unreleased = [kind for kind in fixtures.KINDS if not fixtures.released_archive(kind)]
    if others := set(args.kinds) - set(unreleased):
        parser.error(f"{min(others)} is no unreleased format; to change a released one, first raise its version")
    if args.release:
        release(unreleased)
        return
    for kind in args.kinds or unreleased:
        rewrite(kind)


if __name__ == "__main__":
    main()

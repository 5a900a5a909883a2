"""The setup script that build.py runs in a copy of the sources: mypyc_setup.py OUTPUT_FOLDER MODULE_FILE..."""

import os
import sys

from mypyc.build import mypycify
from setuptools import setup  # type: ignore[import-untyped]

# Third-party types are ignored, so that the result does not depend on the installed extras.
MYPY_OPTIONS = ["--no-site-packages", "--ignore-missing-imports", "--follow-imports=silent", "--config-file=mypy.ini"]
C_FLAGS = [
    "-ffp-contract=off",  # a fused multiply-add rounds differently from Python
    "-fno-plt",  # shortens each call into the interpreter
    "-fvisibility=hidden",  # allows direct calls and inlining within the library
    "-Wno-all",  # even when silenced, these checks take minutes on so long a file
    "-w",  # mypyc would treat a new compiler's warnings as errors
]


def main(output: str, *modules: str) -> None:
    level = os.environ.get("MYPYC_OPT_LEVEL", "1")  # higher levels double the build time, and gain little
    extensions = mypycify([*MYPY_OPTIONS, *modules], opt_level=level, debug_level="0", group_name="roamcast")
    for extension in extensions:
        extension.extra_compile_args = [*extension.extra_compile_args, *C_FLAGS]
    setup(name="roamcast", packages=[], ext_modules=extensions, script_args=["-q", "build_ext", "--build-lib", output])


if __name__ == "__main__":
    main(*sys.argv[1:])

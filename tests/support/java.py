"""A stand-in for Java installations of other versions."""

from pathlib import Path


def fake_java(home: Path, version: str, lacks_module: bool = False) -> Path:
    (home / "bin").mkdir(parents=True)
    program = home / "bin/java"
    refusal = "case $* in *jdk.incubator*) echo 'module not found' >&2; exit 1;; esac\n" if lacks_module else ""
    program.write_text(f"#!/bin/sh\n{refusal}echo 'openjdk version \"{version}\"' >&2\n")
    program.chmod(0o755)
    return home

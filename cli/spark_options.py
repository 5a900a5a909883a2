"""The options that choose a Spark deployment, shared by all commands that use Spark."""

import argparse
import os
from collections.abc import Callable
from functools import cache

from roamcast.cli.console import info


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add --master and --remote."""
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--master", metavar="URL", help="Spark master, such as spark://HOST:7077 (default: local)")
    choice.add_argument("--remote", metavar="URL", help="Spark Connect server, such as sc://HOST:15002")


def check(args: argparse.Namespace) -> None:
    """Raise RoamcastError unless the deployment is reachable, and its settings are valid."""
    from roamcast.analysis.spark import requirements, server_lease

    server_lease.idle_seconds()
    requirements.check(args.master, _remote(args))


def is_local(args: argparse.Namespace) -> bool:
    """Return whether Spark's workers will start on this machine, with this installation."""
    return not _remote(args) and (args.master or "local").startswith("local")


def _remote(args: argparse.Namespace) -> str | None:
    remote: str | None = args.remote or (None if args.master else os.environ.get("SPARK_REMOTE"))
    return remote


def lazy_session(args: argparse.Namespace, message: str) -> Callable[[], object]:
    """Return a getter of the Spark session. Its first call prints `message` and starts the session."""
    from roamcast.analysis.spark.session import get_session

    @cache
    def session() -> object:
        check(args)
        info(message)
        return get_session(master=args.master, remote=args.remote)

    return session

"""Answers the laptop's requests, one JSON line each."""

import errno
import json
import os
import signal
import sys

from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.device.agent.leasing import LEASE_TIMEOUT, end_lease, is_leased
from roamcast.extensions.deployment.fleet.device.agent.system import describe_full_card

PREFIX = "roamcast-agent: "  # The mark of a reply among the output of ssh and of login scripts.


def serve() -> None:
    """Call the functions that standard input names, until it ends."""
    try:
        _answer_requests()
    finally:
        end_lease()


def _answer_requests() -> None:
    os.umask(0o022)
    os.environ.update(PATH=os.environ["PATH"] + ":/usr/sbin:/sbin", LC_ALL="C.UTF-8")
    for number in (signal.SIGALRM, signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(1))
    for line in sys.stdin:
        signal.alarm(0)
        name, arguments, keywords = json.loads(line)
        try:
            reply = {"result": getattr(agent, name)(*arguments, **keywords)}
        except Exception as error:
            is_full = isinstance(error, OSError) and error.errno == errno.ENOSPC
            reply = {"error": describe_full_card(0) if is_full else str(error)}
        print(PREFIX + json.dumps(reply), flush=True)
        if is_leased():
            signal.alarm(LEASE_TIMEOUT)

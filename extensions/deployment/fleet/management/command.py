"""Commands, and their signed form: an Ed25519 signature, followed by xz-compressed CBOR.

A command states the run in which some devices should be. It supersedes all earlier commands, so a device that has
missed several needs only the latest.
"""

import lzma
import math
from typing import NamedTuple

import cbor2

from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.node.core.link.auth import signing

MAX_BYTES = 4 * 10**6  # as sent
MAX_PLAIN_BYTES = 64 * 10**6
_CONTEXT = b"roamcast fleet command"
_SIGNATURE_BYTES = 64


class Rejected(FleetError):
    """A command is not accepted. `kind` is forged, replayed or malformed."""

    def __init__(self, kind: str, reason: str) -> None:
        super().__init__(reason)
        self.kind = kind


class Run(NamedTuple):
    """The part of a run that all devices share."""

    id: str
    begins: float  # Unix time of the scenario's time 0, by the laptop's clock
    duration: float  # s


class Setup(NamedTuple):
    """One device's files for a run."""

    deployment: str  # a digest of everything that a command cannot change
    settings: bytes  # the table [node], in TOML
    scenario: bytes
    workload: bytes
    schedule: bytes  # JSON; null except in a desk replay


class Command(NamedTuple):
    """Makes `devices` join `run`, or stop if there is none. Other devices only pass the command on."""

    sequence: int
    run: Run | None
    devices: dict[int, Setup | None]


def sign(command: Command, private_key: bytes) -> bytes:
    """Return the signed form. Raises FleetError if the command is too large."""
    plain = cbor2.dumps(command)
    if len(plain) > MAX_PLAIN_BYTES or len(body := lzma.compress(plain, preset=2)) + _SIGNATURE_BYTES > MAX_BYTES:
        raise FleetError("the workload is too large for the mesh; shorten the run, or connect more devices")
    return signing.signer(private_key)(_CONTEXT + body) + body


def verify(signed: bytes, public_key: bytes) -> Command:
    """Return the command in a signed form. Nothing is parsed before the signature is checked. Raises Rejected."""
    body = signed[_SIGNATURE_BYTES:]
    if not signing.verify(public_key, signed[:_SIGNATURE_BYTES], _CONTEXT + body):
        raise Rejected("forged", "it is not signed with this fleet's command key")
    try:
        items = cbor2.loads(lzma.LZMADecompressor().decompress(body, MAX_PLAIN_BYTES), max_depth=4)
    except (lzma.LZMAError, cbor2.CBORError):
        items = None
    match items:
        case [int(sequence), None, dict(devices)]:
            return Command(sequence, None, dict.fromkeys(devices))
        case [int(sequence), [str(run), float(begins), float(duration)], dict(devices)]:
            if agent.RUN_ID.fullmatch(run) and math.isfinite(begins + duration):
                return Command(sequence, Run(run, begins, duration), {k: _setup(v) for k, v in devices.items()})
    raise Rejected("malformed", "it is neither a start nor a stop")


def _setup(items: object) -> Setup:
    match items:
        case [str(deployment), bytes(settings), bytes(scenario), bytes(workload), bytes(schedule)]:
            return Setup(deployment, settings, scenario, workload, schedule)
    raise Rejected("malformed", "a device's files are missing")

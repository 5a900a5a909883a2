"""`roamcast capture record`: write an interface's traffic to a pcap file."""

import argparse
from pathlib import Path

from roamcast.cli.arguments import number
from roamcast.util.operating_system import require_linux

HELP = "write the frames that an interface sees to a pcap file"


class Arguments(argparse.Namespace):
    interface: str
    file: Path
    monitor: bool
    seconds: float | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("interface", help="interface to listen on, such as wlan0")
    parser.add_argument("--out", dest="file", type=Path, metavar="FILE", required=True, help="pcap file to create")
    parser.add_argument(
        "--monitor",
        action="store_true",
        help="capture every frame on the channel, with rates and signals; the radio needs monitor mode",
    )
    parser.add_argument(
        "--seconds",
        type=number(0.01, 1e7, "seconds"),
        metavar="S",
        help="stop after S seconds (default: stop at Ctrl-C)",
    )


def run(args: Arguments) -> int:
    require_linux("capturing")
    import signal
    import time
    from contextlib import nullcontext

    from roamcast.cli.errors import FAILED, UserError
    from roamcast.emulation.capture.sniffer import Monitor, Sniffer
    from roamcast.emulation.records import DiskFull

    stop: list[object] = []
    for signum in (signal.SIGINT, signal.SIGTERM):
        signal.signal(signum, lambda number, _: stop.append(number))
    try:
        with Monitor(args.interface) if args.monitor else nullcontext(args.interface) as name:
            sniffer = Sniffer(name, args.file)
            deadline = time.monotonic() + (args.seconds or float("inf"))
            sniffer.run(lambda: not stop and time.monotonic() < deadline)
    except FileExistsError:
        raise UserError(f"{args.file}: exists already; choose another with --out, or remove it") from None
    except DiskFull as error:
        print(f"The disk is full ({error}): the capture ends here")
        return FAILED
    except OSError as error:
        raise UserError(f"{args.file}: {error.strerror}; choose another with --out") from None
    times = "once" if sniffer.interruptions == 1 else f"{sniffer.interruptions:,} times"
    outage = (
        f"; {name} was down or missing {times}, and the capture lacks the frames from that time"
        if sniffer.interruptions
        else ""
    )
    print(f"{args.file}: {sniffer.frames:,} frames of {name}; {sniffer.dropped:,} dropped by the kernel{outage}")
    return 0

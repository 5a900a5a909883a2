"""The user-mode Linux guest: a kernel that runs as an ordinary program, compiled from source.

With `time-travel=inf-cpu` its clock stands still while anything computes, and jumps to the next timer when everything
waits (arch/um/kernel/time.c in the kernel).
"""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from roamcast.emulation.guest import GuestError, packages
from roamcast.emulation.guest.packages import Step
from roamcast.emulation.linux import programs

NAME = "uml"
SERIES = "6.1"
# For distributions that do not offer this series themselves.
PINNED_SOURCE = (
    "l/linux/linux-source-6.1_6.1.176-1_all.deb",
    139_131_140,
    "9305d1a151b8e83dcb88aa11361e7b9513f0c252bdf7f5647e4542762d99c094",
)
TOOLS = {"gcc": "gcc", "make": "make", "flex": "flex", "bison": "bison", "bc": "bc", "xz": "xz-utils"}
DISK_SPACE = 1_300_000_000  # bytes, during the build
EFFORT = "about 9 minutes of processor time"
UNUSED = ("*/drivers/gpu/*.[ch]", "*/drivers/net/ethernet/*.[ch]", "*/boot/dts")  # large, and never compiled
OBJECTS = 810  # files that the compiler produces, roughly
# Each edit of the source has a file, a text and its replacement.
EDITS = (
    # The kernel's only source of entropy becomes a constant, so that runs can be repeated.
    ("arch/um/os-Linux/util.c", "return getrandom(buf, len, flags);", "memset(buf, 0, len); return len;"),
    # The host restores a process's vector registers only as a whole. With Intel's AMX, they take 11,008 bytes.
    ("arch/x86/um/user-offsets.c", "HOST_FP_SIZE, 2696", "HOST_FP_SIZE, 12288"),
)
STACK_ORDER = 4  # A kernel stack has 2**4 pages, because it holds several copies of those registers.
# Everything else is off (`allnoconfig`).
OPTIONS = {
    "machine": "64BIT GENERIC_CPU UML_TIME_TRAVEL_SUPPORT HIGH_RES_TIMERS NO_HZ_IDLE CC_OPTIMIZE_FOR_SIZE NULL_CHAN "
    "STDERR_CONSOLE INIT_STACK_NONE RANDOM_TRUST_BOOTLOADER",
    "processes": "BINFMT_ELF BINFMT_SCRIPT SYSVIPC NAMESPACES UTS_NS IPC_NS USER_NS PID_NS NET_NS CGROUPS EXPERT "
    "MULTIUSER POSIX_TIMERS PRINTK BUG BASE_FULL FUTEX EPOLL SIGNALFD TIMERFD EVENTFD SHMEM ADVISE_SYSCALLS KALLSYMS "
    "TTY UNIX98_PTYS MODULES",
    "files": "HOSTFS TMPFS TMPFS_XATTR DEVTMPFS DEVTMPFS_MOUNT DEBUG_FS OVERLAY_FS PROC_FS PROC_SYSCTL SYSFS "
    "PROC_PAGE_MONITOR PROC_CHILDREN FILE_LOCKING INOTIFY_USER",
    "network": "NET UNIX PACKET INET IPV6 IP_MULTICAST IP_ADVANCED_ROUTER IP_MULTIPLE_TABLES IPV6_MULTIPLE_TABLES "
    "IPV6_SUBTREES INET_DIAG NETLINK_DIAG NETDEVICES NET_CORE TUN VETH DUMMY BRIDGE OPENVSWITCH BATMAN_ADV "
    "BATMAN_ADV_BATMAN_V",
    "tc": "NET_SCHED NET_SCH_NETEM NET_SCH_HTB NET_SCH_TBF NET_SCH_HFSC NET_SCH_RED NET_SCH_PRIO NET_SCH_INGRESS "
    "NET_CLS_U32 NET_CLS_ACT NET_ACT_MIRRED IFB",
    "802.11": "WIRELESS WLAN RFKILL CFG80211 CFG80211_WEXT CFG80211_CERTIFICATION_ONUS MAC80211 MAC80211_MESH "
    "MAC80211_RC_MINSTREL MAC80211_DEBUGFS MAC80211_HWSIM FW_LOADER",
    "WPA": "CRYPTO_AES CRYPTO_CCM CRYPTO_GCM CRYPTO_CMAC CRYPTO_LIB_ARC4 CRYPTO_MANAGER_DISABLE_TESTS",
    "real devices": "UML_NET UML_NET_VECTOR",  # only through the descriptors on the kernel's command line
}
RECIPE = repr((SERIES, OPTIONS, EDITS, STACK_ORDER))


def downloads() -> list[packages.Package]:
    """Return the distribution's current source package of SERIES, or else the pinned one."""
    return [packages.candidate(f"linux-source-{SERIES}") or packages.pinned(*PINNED_SOURCE)]


def other_packages(source: Path | None) -> list[str]:
    """Return the Debian packages that the build needs besides those of TOOLS."""
    knows_mirror = source is not None or not missing_source(None)
    return ["libc6-dev", *([] if knows_mirror else [packages.TEMPLATE_PACKAGE])]


def missing_source(source: Path | None) -> list[str]:
    """Return a message unless `source` is a tarball of SERIES or, without one, apt can supply the source."""
    advice = f"get linux-{SERIES}.N.tar.xz from the kernel's site, and give that file"
    if source is None:
        if all(package.urls for package in downloads()):
            return []
        problem = f"the guest needs the address of Debian's Linux {SERIES}, or `roamcast guest build --source FILE`"
        return [f"{problem}{programs.APT_ADVICE}{packages.TEMPLATE_PACKAGE}"]
    if source.is_file() and re.fullmatch(rf"linux\D+{re.escape(SERIES)}\b.*\.tar\.[gx]z", source.name):
        return []
    return [f"{source}: found no source tarball of Linux {SERIES}; {advice}"]


def build(sources: Sequence[Path], work: Path, out: Path, step: Step) -> None:
    """Compile `out`/linux from one Debian package or tarball, resuming in `work`. Raises GuestError and OSError."""
    tree = work / "source"
    if not tree.exists():
        _unpack(sources[0], tree, step)
    step("configuring", 0.0)
    _configure(tree)
    done = sum(1 for _ in tree.rglob("*.o"))
    for line in make(tree, "linux"):
        done += line.startswith("  CC ")
        step("compiling", min(done / OBJECTS, 0.99))
    shutil.copy(tree / "linux", out / "linux")


def _unpack(source: Path, tree: Path, step: Step) -> None:
    step("unpacking", 0.0)
    with tempfile.TemporaryDirectory(dir=tree.parent) as temporary:
        partial = Path(temporary)
        tarball = source.absolute()
        if source.suffix == ".deb":
            tarball = partial / "source.tar.xz"
            for name, content in packages.files(source):
                if name.endswith(".tar.xz"):
                    with tarball.open("wb") as file:
                        shutil.copyfileobj(content, file)
        skipped = [f"--exclude={pattern}" for pattern in UNUSED]
        (partial / "tree").mkdir()
        list(_output(partial, "tar", "-xf", str(tarball), "-C", "tree", "--strip-components=1", *skipped))
        (partial / "tree").rename(tree)


def _configure(tree: Path) -> None:
    for name, old, new in EDITS:
        (tree / name).write_text((tree / name).read_text().replace(old, new))
    wanted = [f"CONFIG_{option}=y" for group in OPTIONS.values() for option in group.split()]
    wanted.append(f"CONFIG_KERNEL_STACK_ORDER={STACK_ORDER}")
    (tree / "wanted.config").write_text("\n".join(wanted) + "\n")
    list(make(tree, "KCONFIG_ALLCONFIG=wanted.config", "allnoconfig"))
    if missing := sorted(set(wanted) - set((tree / ".config").read_text().splitlines())):
        raise GuestError(f"the kernel cannot be configured with {', '.join(missing)} here; use the Vagrantfile")


def make(tree: Path, *arguments: str) -> Iterator[str]:
    """Run make in the source tree and yield its output lines. Raises GuestError."""
    # The version string seeds the kernel's random numbers, so it must not depend on who builds it, or when.
    stamp = [f"KBUILD_BUILD_{entry}" for entry in ("USER=roamcast", "HOST=guest", "VERSION=1", "TIMESTAMP=2026-01-01")]
    return _output(tree, "make", f"-j{len(os.sched_getaffinity(0))}", "ARCH=um", *stamp, *arguments)


def _output(folder: Path, *command: str) -> Iterator[str]:
    path = folder.parent / "build.log"
    problem = line = ""
    with (
        path.open("w", buffering=1) as log,
        subprocess.Popen(
            command,
            cwd=folder,
            env={"PATH": programs.search_path(), "LC_ALL": "C"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            process_group=0,
        ) as process,
    ):
        try:
            for line in process.stdout or ():
                log.write(line)
                if not problem and any(sign in line for sign in ("error:", "***", "No space")):
                    problem = line
                yield line
            process.wait()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)  # make then deletes its half-written files
    if process.returncode:
        raise GuestError(
            f"the kernel build failed ({(problem or line).strip()[:200]}; see {path}); fix that, and repeat the "
            "command to continue"
        )


def port_name(number: int) -> str:
    """Return the name of the guest's interface for one of the `ports` of `command`."""
    return f"vec{number}"


def command(built: Path, memory: int, date: int, ports: Sequence[socket.socket] = ()) -> list[str]:
    """Return the command that, run in the shared folder, boots into the script `init` there.

    `memory` is in MiB, and `date` is the guest's wall clock at boot in Unix seconds. `ports` are packet sockets that
    the process must inherit (arch/um/drivers/vector_user.c). With any, the guest has this machine's time instead.
    """
    interfaces = [
        f"{port_name(number)}:transport=fd,fd={port.fileno()},vec=0,mac={port.getsockname()[-1].hex(':')}"
        for number, port in enumerate(ports)
    ]
    virtual_time = ["time-travel=inf-cpu", f"time-travel-start={date * 10**9}"]
    return [
        str(built / "linux"),
        f"mem={memory}M",
        *("root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro"),
        *(interfaces or virtual_time),
        "mac80211_hwsim.radios=0",
        *("con=null", "con0=null", "stderr=1", "console=stderr", "quiet", "uml_dir=.", "umid=uml"),
        # The command line also seeds the random numbers, so it must not contain the name of the shared folder.
        *("init=/bin/sh", "--", "/proc/self/cwd/init"),
    ]

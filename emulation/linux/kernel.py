"""Namespaces, TAP devices, and the Linux system calls that Python does not wrap.

See namespaces(7), user_namespaces(7), pid_namespaces(7), prctl(2) and Documentation/networking/tuntap.rst.
"""

import ctypes
import errno
import fcntl
import os
import resource
import signal
import struct
from collections.abc import Callable
from pathlib import Path

MS_RDONLY = 0x1
MS_REMOUNT = 0x20
MS_BIND = 0x1000
MS_REC = 0x4000
MS_PRIVATE = 0x40000
PR_SET_PDEATHSIG = 1
PR_SET_TIMERSLACK = 29
SYS_PIDFD_OPEN = 434  # on every architecture
TUNSETIFF = 0x400454CA
TUNSETIFINDEX = 0x400454DA
IFF_TAP = 0x0002
IFF_NO_PI = 0x1000
NICE = -10  # of nodes
PRIORITY = 10  # of the medium among real-time processes (1 to 99)
TUN = "/dev/net/tun"

_libc = ctypes.CDLL(None, use_errno=True)


class Unsupported(Exception):
    """This machine lacks a required feature; the message includes the fix."""


def _checked(result: int, subject: str) -> int:
    """Return the result of a call of the C library. Raises OSError, which names `subject`, if it has failed."""
    if result < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error), subject)
    return result


def mount(source: str, target: str, kind: str, flags: int = 0, options: str = "") -> None:
    """Mount a file system of type `kind`, as mount(2). Raises OSError."""
    names = source.encode(), target.encode(), kind.encode()
    _checked(_libc.mount(*names, ctypes.c_ulong(flags), options.encode() or None), target)


def make_mounts() -> None:
    """Move this process into a private mount namespace. Raises OSError.

    In a chroot, `/` is not a mount point and cannot be made private, so the namespace's real root is used.
    """
    os.unshare(os.CLONE_NEWNS)
    root, folder, namespace = (os.open(path, os.O_RDONLY | os.O_CLOEXEC) for path in ("/", ".", "/proc/self/ns/mnt"))
    try:
        os.setns(namespace, os.CLONE_NEWNS)  # leaves the chroot
        mount("none", "/", "none", MS_REC | MS_PRIVATE)
        os.fchdir(root)
        os.chroot(".")
        os.fchdir(folder)
    finally:
        for descriptor in (root, folder, namespace):
            os.close(descriptor)


def make_network() -> None:
    """Move this process into a new network namespace. Raises Unsupported."""
    try:
        os.unshare(os.CLONE_NEWNET)
    except OSError as error:
        if error.errno == errno.ENOSPC:
            raise Unsupported(
                "no more network namespaces are allowed; raise the limit as root (sysctl "
                "user.max_net_namespaces), or use fewer hosts"
            ) from None
        raise Unsupported(
            f'this system cannot create network namespaces ({error.strerror}); use `run.world="sim"`'
        ) from None


def die_with_parent(parent: int) -> None:
    """Have the kernel kill this process when the thread that forked it ends; `parent` is its process."""
    _checked(_libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0), "prctl")
    if os.getppid() not in (parent, 0):  # it ended before we asked; 0: it is in an outer pid namespace
        os._exit(1)


def minimize_timer_slack() -> None:
    """Remove the default timer slack of 50 us."""
    _checked(_libc.prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0), "prctl")


def enter_namespaces() -> None:
    """Put future children into a new pid namespace, with the right to create network namespaces.

    An unprivileged process first becomes root of a new user namespace. Raises Unsupported.
    """
    try:
        os.unshare(os.CLONE_NEWPID)
        return
    except OSError as error:
        if error.errno != errno.EPERM:
            raise Unsupported(
                f'this kernel cannot create pid namespaces ({error.strerror}); use `run.world="sim"`'
            ) from None
    user = os.geteuid()
    group = os.getegid()
    try:
        os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWPID)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"0 {user} 1")
        Path("/proc/self/gid_map").write_text(f"0 {group} 1")
    except OSError as error:
        raise Unsupported(_no_user_namespaces(user, error)) from None


def _no_user_namespaces(user: int, error: OSError) -> str:
    reason = "none are left or allowed" if error.errno == errno.ENOSPC else error.strerror
    if user == 0:
        return (
            f"root lacks full privileges here, as in a container, and cannot create user namespaces either ({reason}); "
            'grant the capability SYS_ADMIN, or use `run.world="sim"`'
        )
    return (
        "an ordinary user needs user namespaces for this world, and this system refuses them "
        f'({reason}); run as root, or use `run.world="sim"`'
    )


def open_tap(name: str, index: int) -> int:
    """Create a TAP device with this interface index and return its descriptor.

    Closing the descriptor removes the device. Raises Unsupported.
    """
    descriptor = open_tun()
    try:
        fcntl.ioctl(descriptor, TUNSETIFINDEX, struct.pack("I", index))
        fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    except OSError as error:
        os.close(descriptor)
        raise Unsupported(f'{TUN} cannot create a TAP device ({error.strerror}); use `run.world="sim"`') from None
    return descriptor


def open_tun() -> int:
    """Open the TUN/TAP clone device. Raises Unsupported."""
    try:
        return os.open(TUN, os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENODEV, errno.ENXIO):
            raise Unsupported(
                f'{TUN} does not exist; load it as root (modprobe tun), or use `run.world="sim"`'
            ) from None
        raise Unsupported(
            f'{TUN} cannot be opened ({error.strerror}); make it writable for you, or use `run.world="sim"`'
        ) from None


def missing_support(device: Callable[[], object] = lambda: None) -> list[str]:
    """Create namespaces in a child process and call `device` in them. Return the error message, if any."""
    if not os.path.exists("/proc/self/ns/net"):
        return ['/proc is not mounted; mount it (mount -t proc proc /proc), or use `run.world="sim"`']
    reading, writing = os.pipe()
    try:
        child = os.fork()
    except OSError as error:
        return [
            f'cannot start another process ({error.strerror}); raise the limit (ulimit -u), or use `run.world="sim"`'
        ]
    if child == 0:
        reason = ""
        try:
            enter_namespaces()
            make_network()
            device()
        except Unsupported as error:
            reason = str(error)
        except BaseException as error:
            reason = f'this system cannot create hosts ({type(error).__name__}: {error}); use `run.world="sim"`'
        os.write(writing, reason.encode())
        os._exit(0)
    os.close(writing)
    with open(reading, "rb") as pipe:
        reason = pipe.read().decode()
    os.waitpid(child, 0)
    return [reason] if reason else []


def allow_files(wanted: int) -> int:
    """Raise the soft limit on open files towards `wanted`, and return the resulting limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        soft = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    return wanted if soft == resource.RLIM_INFINITY else soft


def request_realtime() -> str:
    """Request real-time scheduling. Return the resulting class, "real-time" or "normal"."""
    try:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(PRIORITY))
        return "real-time"
    except OSError:
        return "normal"


def raise_priority() -> None:
    """Lower this process's nice value, if permitted."""
    try:
        os.setpriority(os.PRIO_PROCESS, 0, NICE)
    except OSError:
        pass


def open_process(pid: int) -> int:
    """Return a descriptor that becomes readable when a process ends, as pidfd_open(2). Raises OSError.

    Portable builds of Python, such as conda-forge's, lack `os.pidfd_open`.
    """
    return _checked(_libc.syscall(SYS_PIDFD_OPEN, pid, 0), "pidfd_open")


def process_start(pid: int) -> int | None:
    """Return a process's start time in clock ticks since boot (to detect pid reuse), or None if it has ended."""
    try:
        state, *fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return None if state in "ZX" else int(fields[18])
    except (OSError, ValueError, IndexError):
        return None

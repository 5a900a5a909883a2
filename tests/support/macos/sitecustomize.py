"""Removes the interfaces that macOS lacks from every Python that has this folder on its PYTHONPATH.

Roamcast is told that it runs on macOS. Libraries are not, because they would load modules that only macOS has.
"""

import errno
import multiprocessing
import os
import platform
import re
import resource
import sys

LINUX_NAMES = {
    "os": r"sched_(?!yield|get_priority).*|pidfd_.*|eventfd.*|memfd_.*|timerfd_.*|pipe2|fdatasync|posix_fa.*|splice"
    r"|copy_file_range|unshare|setns|.etres.id|.*xattr|getrandom|O_(PATH|TMPFILE|DIRECT|NOATIME)|ST_NOEXEC",
    "select": r"epoll|EPOLL.*",
    "socket": r"AF_(PACKET|NETLINK)|NETLINK_.*|SOCK_(NONBLOCK|CLOEXEC)|SO_(PEERCRED|PASSCRED|MARK|PRIORITY)"
    r"|SO_BINDTODEVICE|TCP_(KEEPIDLE|QUICKACK|CORK|USER_TIMEOUT)|MSG_(ERRQUEUE|MORE)",
    "signal": r"pidfd_.*|sigtimedwait|sigwaitinfo|SIGRT.*|SIGPWR",
    "time": r"CLOCK_(BOOTTIME|TAI)",
    "resource": r"prlimit|RUSAGE_THREAD",
    "fcntl": r"F_.ETPIPE_SZ",
}
LINUX_FUNCTIONS = re.compile(r"prctl|unshare|setns|adjtimex|timerfd_.*|sched_getcpu|malloc_trim")
LINUX_FOLDERS = re.compile(r"/(proc|sys|dev/shm)(/|$)")
MAX_OPEN_FILES = 256  # the default soft limit


def hide(path):
    if isinstance(path, str | os.PathLike) and LINUX_FOLDERS.match(os.fsdecode(path)):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


def audit(event, arguments):
    if event in ("open", "os.listdir", "os.scandir"):
        hide(arguments[0])
    elif event == "ctypes.dlsym" and LINUX_FUNCTIONS.fullmatch(arguments[1]):
        raise AttributeError(f"symbol not found: {arguments[1]}")
    elif event == "os.fork" and sys._getframe(1).f_globals["__name__"] != "pyspark.daemon":  # Spark forks there too
        raise RuntimeError("fork without exec can crash the system libraries of macOS")


def stat(path, *, original=os.stat, **options):
    hide(path)
    return original(path, **options)


def system(original=platform.system):
    return "Darwin" if (sys._getframe(1).f_globals.get("__package__") or "").startswith("roamcast") else original()


for module_name, pattern in LINUX_NAMES.items():
    module = __import__(module_name)
    for name in list(filter(re.compile(pattern).fullmatch, vars(module))):
        delattr(module, name)
        if name in getattr(module, "__all__", ()):
            module.__all__.remove(name)
sys.addaudithook(audit)
os.stat = stat
for functions in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks):
    functions.add(stat)
platform.system = system
multiprocessing.set_start_method("spawn")
resource.setrlimit(resource.RLIMIT_NOFILE, (MAX_OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))

"""What Java and Hadoop assume of a machine, and a container or a managed server may not give them."""

import os
import pwd
import tempfile
from typing import Any

NO_LIBRARY_FOLDER = (
    "Spark cannot load the library that reads Parquet files; set TMPDIR to a writable folder on a file system that is "
    "not mounted with noexec"
)


def library_folder(temporary: str | None = None) -> str | None:
    """Return a folder from which Java can load the native libraries that it unpacks, if there is one."""
    for folder in (temporary or tempfile.gettempdir(), "/var/tmp", os.path.expanduser("~"), os.curdir):
        is_writable = os.path.isdir(folder) and os.access(folder, os.W_OK | os.X_OK)
        if is_writable and not os.statvfs(folder).f_flag & getattr(os, "ST_NOEXEC", 0):  # macOS lacks the flag
            return os.path.abspath(folder)
    return None


def java_options(temporary: str | None = None) -> list[str]:
    """Return the options that name Java's folders. By itself, Java ignores TMPDIR."""
    properties = {"java.io.tmpdir": temporary or tempfile.gettempdir()}
    if folder := library_folder(temporary):
        properties |= {"org.xerial.snappy.tempdir": folder, "ZstdTempFolder": folder}
    if is_nameless():  # Java's home folder would be "?", and Spark refuses a relative one
        properties["user.home"] = os.environ.get("HOME") or "/"
    return [f"-D{name}={value}" for name, value in properties.items()]


def log_in(gateway: Any) -> None:
    """Tell Hadoop in the JVM of a Py4J gateway who a user without a name is, because its own login would fail."""
    if is_nameless():
        users = gateway.jvm.org.apache.hadoop.security.UserGroupInformation
        users.setLoginUser(users.createRemoteUser(os.environ.get("HADOOP_USER_NAME") or str(os.getuid())))


def variables() -> dict[str, str]:
    """Return the environment variables that keep Spark from asking Hadoop for the user before `log_in`."""
    return {"SPARK_USER": os.environ.get("SPARK_USER") or str(os.getuid())} if is_nameless() else {}


def is_nameless() -> bool:
    """Return whether this user lacks an entry in `passwd`, as under `docker run --user`."""
    try:
        pwd.getpwuid(os.getuid())
    except KeyError:
        return True
    return False

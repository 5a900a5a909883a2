"""Java's folders and user, in a container or on a managed server."""

import os
import pwd
from types import SimpleNamespace
from unittest import mock

import pytest

from roamcast.analysis.spark import host_setup


@pytest.mark.skipif(not hasattr(os, "ST_NOEXEC"), reason="this system does not report noexec")
def test_libraries_are_unpacked_into_the_first_folder_from_which_they_may_run(tmp_path, monkeypatch):
    temporary, home = str(tmp_path / "tmp"), str(tmp_path)
    os.mkdir(temporary)
    monkeypatch.setenv("HOME", home)
    executable = {temporary, home}
    monkeypatch.setattr(os, "statvfs", lambda path: SimpleNamespace(f_flag=0 if path in executable else os.ST_NOEXEC))
    for folder in (temporary, home):
        assert host_setup.java_options(temporary)[:3] == [
            f"-Djava.io.tmpdir={temporary}",
            f"-Dorg.xerial.snappy.tempdir={folder}",
            f"-DZstdTempFolder={folder}",
        ]
        executable.remove(folder)
    assert host_setup.library_folder(temporary) is None


@pytest.mark.parametrize("is_nameless", [False, True])
def test_only_a_user_without_a_name_is_given_one_and_a_home(monkeypatch, is_nameless):
    monkeypatch.setattr(pwd, "getpwuid", ({} if is_nameless else {os.getuid(): "ann"}).__getitem__)
    for name, value in {"HOME": "/data", "SPARK_USER": "", "HADOOP_USER_NAME": "analyst"}.items():
        monkeypatch.setenv(name, value)
    assert host_setup.variables() == ({"SPARK_USER": str(os.getuid())} if is_nameless else {})
    assert ("-Duser.home=/data" in host_setup.java_options()) == is_nameless
    gateway = mock.Mock()
    users = gateway.jvm.org.apache.hadoop.security.UserGroupInformation
    users.createRemoteUser = str.upper
    host_setup.log_in(gateway)
    assert users.setLoginUser.mock_calls == [mock.call("ANALYST")] * is_nameless

"""Starting a driver, each in a process of its own."""

import os
import signal
import socket
import subprocess
import sys

import pytest

from tests.support.command import ENVIRONMENT

pytestmark = pytest.mark.expensive

IMPORT = "from roamcast.analysis.spark.session import get_session"
VARIABLES = {name: value for name, value in ENVIRONMENT.items() if not name.startswith("SPARK_LOCAL")}


def test_starts_when_the_host_name_has_no_address(tmp_path):
    unshare = ["unshare", "--uts"] if os.geteuid() == 0 else ["unshare", "--uts", "--user", "--map-root-user"]
    if subprocess.run([*unshare, "true"], capture_output=True).returncode:
        pytest.skip("changing the host name needs root or user namespaces")
    program = f"{IMPORT}; import socket; socket.sethostname('test.invalid'); print(get_session().range(3).count())"
    command = [*unshare, sys.executable, "-c", program]
    assert subprocess.check_output(command, env=VARIABLES, cwd=tmp_path, timeout=600) == b"3\n"


def test_listens_on_loopback_for_a_master_on_loopback():
    with socket.create_server(("127.0.0.2", 0)) as master:
        master.settimeout(300)
        program = f"{IMPORT}; get_session(master='spark://127.0.0.2:{master.getsockname()[1]}')"
        with subprocess.Popen([sys.executable, "-c", program], env=VARIABLES, start_new_session=True) as driver:
            try:
                master.accept()[0].close()  # the check that a master answers
                with master.accept()[0] as java:
                    first = java.recv(100, socket.MSG_WAITALL)  # Spark's messages begin with the sender's address
            finally:
                os.killpg(driver.pid, signal.SIGKILL)
    assert b"localhost" in first or b"127.0.0.1" in first


def test_a_killed_jvm_ends_a_sweep_with_a_clear_error():
    program = f"""{IMPORT}
import os
from roamcast.experiments.studies.engine import run_all

pid = get_session().sparkContext._gateway.proc.pid
run_all(lambda params: os.kill(pid, 9), [dict()] * 3, print)
"""
    result = subprocess.run([sys.executable, "-c", program], env=VARIABLES, capture_output=True, text=True, timeout=600)
    assert "AnalysisError: Spark no longer answers" in result.stderr, result.stderr
    assert "py4j" not in result.stderr, result.stderr


def test_ctrl_c_kills_a_jvm_that_is_still_starting(tmp_path):
    script = tmp_path / "bin/spark-submit"
    script.parent.mkdir()
    script.write_text("#!/bin/sh\nsleep 0.5\nkill -INT $PPID\nread -r line\necho survived\n")
    script.chmod(0o755)
    program = "from roamcast.analysis.spark import launch; launch.start('spark://127.0.0.1:1')"
    command = [sys.executable, "-c", program]  # only a cluster's driver obeys SPARK_HOME
    variables = VARIABLES | {"SPARK_HOME": str(tmp_path)}
    result = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=600)
    assert "KeyboardInterrupt" in result.stderr
    assert result.stdout == ""

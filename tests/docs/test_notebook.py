"""The tutorial notebook runs in a real kernel, and `roamcast serve --notebook` serves it."""

import json
import socket
import time
from http.client import HTTPConnection

import pytest

from roamcast.cli.commands.serve import COPY, TUTORIAL
from tests.support.command import ENVIRONMENT, start

pytestmark = pytest.mark.expensive


def test_every_cell_displays_a_table_or_a_figure(tmp_path):
    import nbclient
    import nbformat

    notebook = nbformat.read(TUTORIAL, as_version=4)
    nbformat.validate(notebook)
    nbclient.NotebookClient(notebook, timeout=900).execute(cwd=str(tmp_path), env=ENVIRONMENT)
    nbformat.write(notebook, tmp_path / "executed.ipynb")
    outputs = [cell.outputs[-1].data for cell in notebook.cells if cell.cell_type == "code"]
    tables = [output["text/html"] for output in outputs if "image/png" not in output]
    words = (
        "park-12",
        "flooding: uptime=20",
        "host_churn",
        "ratio_all_low",
        "paired t",
        "late",
        "NEWS",
        "timed",
        "crash",
        "strawman",
    )
    assert len(outputs) - len(tables) == 3
    for word, table in zip(words, tables, strict=True):
        assert word in table


def test_the_command_serves_a_copy(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    server = start(
        "serve", f"--port={port}", "--notebook", "--no-browser", "--IdentityProvider.token=test", cwd=tmp_path
    )
    try:
        connection = HTTPConnection("127.0.0.1", port, timeout=60)
        deadline = time.monotonic() + 600
        while connection.sock is None:
            assert server.poll() is None
            assert time.monotonic() < deadline
            try:
                connection.connect()
            except ConnectionRefusedError:
                time.sleep(0.5)
        connection.request("GET", f"/api/contents/{COPY}?token=test")
        assert "Delivery under churn" in json.load(connection.getresponse())["content"]["cells"][0]["source"]
    finally:
        server.terminate()
        print(*server.communicate(timeout=60))

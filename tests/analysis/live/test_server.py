"""`roamcast serve`."""

import http.client
import json
import os
import re
import signal
import socket
import threading
from contextlib import closing
from pathlib import Path

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read
from roamcast.analysis.live import server
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.cli.main import main
from tests.analysis.support.rundirs import Log, network
from tests.analysis.support.summaries import marker, write_grid
from tests.support.command import start


def make_run(path: Path, report: str | None = None, **manifest: object) -> Path:
    log = Log(1, 30.0)
    log.manifest |= {"started": "2026-11-29T23:30:00-02:00", **manifest}
    log.write(path)
    if report:
        (path / "report.html").write_text(report)
    return path


@pytest.fixture
def folder(tmp_path):
    runs = tmp_path / "runs"
    outside = make_run(tmp_path / "outside", "secret")
    make_run(runs / "good", "<p>report</p>")
    make_run(runs / "fresh")
    (runs / "away").symlink_to(outside)
    (make_run(runs / "linked") / "report.html").symlink_to(outside / "report.html")
    return runs


@pytest.fixture
def served(folder, request):
    """The folder of runs, or the subfolder that the test's parameter names."""
    (folder / "study").mkdir()
    (folder / "study/study").write_text("speeds")
    return folder / getattr(request, "param", "")


@pytest.fixture
def get(served):
    """Return a function that sends a request, and returns the status and the body."""

    def request(path: str, method: str = "GET", host: str = "localhost:1234") -> tuple[int, str]:
        with closing(http.client.HTTPConnection("127.0.0.1", httpd.port, timeout=60)) as connection:
            connection.request(method, path, headers={"Host": host})
            response = connection.getresponse()
            assert response.status != 200 or "default-src 'none'" in response.headers["Content-Security-Policy"]
            return response.status, response.read().decode()

    with server.ReportServer(served, 0) as httpd:
        threading.Thread(target=httpd.serve_forever, args=(0.02,)).start()
        yield request
        httpd.shutdown()


def test_the_list_links_to_reports(get, folder):
    make_run(folder / "seeds" / "<b> ü", "nested")
    (make_run(folder / "damaged") / "scenario.toml").write_text("[")
    _, page = get("/")
    assert [get(link)[1] for link in re.findall('<a href="(.*?)"', page)] == ["nested", "<p>report</p>"]
    assert "2026-11-30 01:30" in page
    assert f"roamcast analyse {folder / 'fresh'}" in page
    assert "damaged/scenario.toml" in page
    assert "<b>" not in page
    assert get("/good/report.html", "HEAD") == (200, "")


def test_runs_are_listed_newest_first_and_each_with_its_own_values(tmp_path):
    starts = {"a": "2026-11-30T00:30:00+00:00", "b": "2026-11-29T23:45:00-02:00", "c": "2026-11-30T02:00:00+02:00"}
    for seed, (name, started) in enumerate(starts.items(), 5):
        log = Log(1, 30.0, name=f"park {name}", seed=seed)
        log.manifest["started"] = started
        log.write(tmp_path / name)
    make_run(tmp_path / "undated", started=None)
    assert [(run.name, run.started, run.scenario, run.world, run.seed) for run in server.list_runs(tmp_path)] == [
        ("b", "2026-11-30 01:45", "park b", "sim", "6"),
        ("a", "2026-11-30 00:30", "park a", "sim", "5"),
        ("c", "2026-11-30 00:00", "park c", "sim", "7"),
        ("undated", "", "made", "sim", "1"),
    ]


@pytest.mark.parametrize("served", ["good", "study"], indirect=True)
def test_a_run_or_a_study_is_served_by_itself(get, served):
    (served / "report.html").write_text("<header>own</header>")
    assert get("/") == get("/report.html") == (200, "<header>own</header>")
    assert get("/scenario.toml")[0] == 404


def test_a_listed_report_links_back_to_the_list(get, folder):
    (folder / "good/report.html").write_text("<header>park</header>")
    [link] = re.findall('<a id="back" href="(.*?)"', get("/good/report.html")[1])
    assert "<title>Runs in runs · Roamcast</title>" in get(link)[1]


@pytest.mark.parametrize("name", ["away", "linked", "../outside", "%2e%2e/outside", "fresh", "good%00", "%ff"])
def test_no_other_file_is_served(get, name):
    assert get(f"/{name}/report.html")[0] == get("/good/scenario.toml")[0] == 404


@pytest.mark.parametrize("host", ["evil.example:8470", "", "localhost.evil.example"])
def test_other_host_names_are_refused(get, host):
    assert get("/", host=host)[0] == get("/good/report.html", host=host)[0] == 403


@pytest.mark.extended
@pytest.mark.expensive_after(3)
@pytest.mark.parametrize(
    ("change", "state"),
    [
        (lambda log: None, "valid"),
        (lambda log: log.add(0, 1.0, "slow_sync", seconds=2.0), "warnings: slow-disk"),
        (lambda log: log.deliver(0, 1.0, "9.1.1", 1, 1.0), "safety is violated"),
        (lambda log: log.manifest.update(outcome="interrupted"), "ended early: interrupted"),
        (lambda log: log.manifest.update(fidelity={"invalid_because": ["late"]}), "not valid: late"),
    ],
)
def test_the_state_of_a_run(tmp_path, change, state):
    change(log := network(2, 15.0, 1, kinds=2, side=50.0, deadline=5.0))
    log.scenario["run"]["ignore_warnings"] = ["rejected-datagrams"]
    path = log.write(tmp_path / "run")
    assert server.list_runs(tmp_path)[0].state == "not analysed"
    ratio = analyse_run(path).numbers["ratio"]
    [entry] = server.list_runs(tmp_path)
    assert (entry.state, entry.ratio) == (state, ratio)
    (path / "report.html").touch()
    (path / "nodes" / "0.jsonl").touch()  # as copying the run does
    assert server.list_runs(tmp_path)[0].state == state
    (path / "nodes" / "0.jsonl").write_text("")
    [entry] = server.list_runs(tmp_path)
    assert "out of date" in entry.state
    assert entry.ratio is None


def test_errors(tmp_path, folder, capsys):
    assert main(["serve", str(tmp_path / "none")]) == 2
    assert (
        capsys.readouterr().err
        == f"roamcast: {tmp_path / 'none'}: no such folder; give the one that contains your runs\n"
    )
    assert main(["serve", str(folder / "fresh")]) == 2
    assert f"has no report yet; make it with `roamcast analyse {folder / 'fresh'}`" in capsys.readouterr().err
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert main(["serve", str(folder), "--port", str(port)]) == 2
    assert capsys.readouterr().err == (
        f"roamcast: 127.0.0.1:{port}: cannot listen there (Address already in use); "
        "give another with --port, or 0 for any free port\n"
    )


@pytest.mark.expensive
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_the_command_serves_on_loopback_and_ends_with_ctrl_c(folder, number):
    process = start("serve", "runs", "--port", "0", cwd=folder.parent)
    line = process.stdout.readline()
    port = int(line.rpartition(":")[2].partition("/")[0])
    assert line == f"3 runs in runs: http://127.0.0.1:{port}/ (Ctrl-C to stop)\n"
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("GET", "/good/report.html")
    assert connection.getresponse().read() == b"<p>report</p>"
    connection.close()
    with pytest.raises(OSError):  # loopback has other addresses; it listens on one
        socket.create_connection(("127.0.0.2", port), 5).close()
    process.send_signal(number)
    out, err = process.communicate(timeout=600)
    assert (process.returncode, out, err) == (0, "", "")


def test_a_run_in_progress_links_to_its_live_map(get, folder):
    make_run(folder / "a b", outcome="running")
    [entry] = [entry for entry in server.list_runs(folder) if entry.is_live]
    assert (entry.state, entry.link, entry.is_valid) == ("running", "/a%20b/live", True)
    assert get(entry.link)[0] == 200
    assert json.loads(get(f"{entry.link}.json")[1])["names"] == ["h0"]
    assert get("/away/live.json")[0] == 404
    with server.ReportServer(folder / "a b", 0) as alone:
        assert alone.content.title == "made"


def test_finished_studies_are_listed_with_their_kept_runs_and_a_missing_report_is_rendered(tmp_path):
    for name in ("grid", "old/grid", "unfinished"):
        make_run(tmp_path / name / "runs/r1")
        (tmp_path / name / "study").write_text("grid")
    write_grid(tmp_path / "grid")
    (tmp_path / "old/grid/report.html").write_text("own")
    os.utime(tmp_path / "old/grid/report.html", (0, 86400 + 3660))
    assert server.find_studies(tmp_path) == ["grid", "old/grid"]
    assert server.describe_content(tmp_path) == "2 studies and 3 recorded runs in"
    assert server.describe_content(tmp_path / "grid") == "the report of"
    assert server.StudyEntry.read(tmp_path, "old/grid") == ("old/grid", "/old/grid/report.html", "1970-01-02 01:01")
    with server.ReportServer(tmp_path, 0, render=lambda path: path.name.encode()) as httpd:
        assert [httpd.report_of(tmp_path / name, tmp_path) for name in ("grid", "old/grid")] == [b"grid", b"own"]
        with pytest.raises(AnalysisError, match="no such report"):
            httpd.report_of(tmp_path / "unfinished", tmp_path)


@pytest.mark.parametrize(
    ("manifest", "correct", "state"),
    [
        ({"outcome": "interrupted", "fidelity": {"invalid_because": ["a", "b"]}}, False, "not valid: a; b"),
        ({"outcome": "interrupted"}, False, "safety is violated"),
        ({"outcome": "interrupted"}, True, "ended early: interrupted"),
        ({}, True, "warnings: congestion, slow-disk"),
    ],
)
def test_the_state_is_the_gravest_problem(tmp_path, manifest, correct, state):
    codes = {"slow-disk": "warning", "healing": "info", "congestion": "warning"}
    diagnostics = [{"code": code, "level": level} for code, level in codes.items()]
    summary = marker()["summary"] | {"correct": correct, "diagnostics": diagnostics}
    assert server._state(read(make_run(tmp_path / "run", **manifest)), summary) == state

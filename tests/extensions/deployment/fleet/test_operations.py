"""`roamcast fleet` against real sshd and systemd: each fault gives one error, and the other devices carry on."""

import json
import shutil
import signal
import time
from contextlib import contextmanager
from types import SimpleNamespace
from urllib.request import ProxyHandler, build_opener

import pytest

from roamcast.extensions.deployment.fleet import config, mesh, ssh, status, units
from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.migrations.fleet import FORMAT
from tests.node.support.host.field_hosts import until
from tests.support.command import ENVIRONMENT, here, start
from tests.support.inputs.field_logs import written
from tests.support.machines import testbed
from tests.support.real_time import safety

pytestmark = [pytest.mark.expensive, pytest.mark.needs(*testbed.PROGRAMS)]
FAULTY = "roam-1.local (id 1)"


@pytest.fixture(scope="module")
def deployed(tmp_path_factory, container_platform):
    with testbed.Bed(tmp_path_factory.mktemp("bed"), 2) as bed:
        result = bed.roamcast("fleet", "deploy", "fleet.toml")  # also downloads the wheels
        assert result.returncode == 0, result.stderr
        yield bed


@pytest.fixture
def bed(deployed, monkeypatch):
    monkeypatch.setenv("PATH", deployed.environment["PATH"])
    yield deployed
    assert fleet(deployed, "stop").returncode == 0


def fleet(bed, verb, *options):
    return here("fleet", verb, "fleet.toml", "-q", *options, cwd=bed.folder)


def only_error(bed, verb) -> str:
    result = fleet(bed, verb)
    # No gpsd runs before a walk, so `start` warns of that for the healthy device.
    [line] = [line for line in result.stderr.splitlines() if "gps: no gpsd answers" not in line]
    assert result.returncode == 1
    assert FAULTY in line
    assert "roam-0.local" in result.stdout
    return line


@contextmanager
def edited(path, old, new):
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new))
    try:
        yield
    finally:
        path.write_text(text)


def test_a_duplicate_id(bed):
    with edited(bed.folder / "fleet.toml", "},\n]", '},\n{ id = 1, host = "spare" }]'):
        assert "and spare (id 1) have the same id" in only_error(bed, "deploy")


def test_ssh_asks_for_a_password(bed):
    with edited(bed.devices[1].root / "etc/ssh/authorized_keys", "ssh-", "# ssh-"):
        assert only_error(bed, "deploy").endswith(
            "a password; install your public key once: ssh-copy-id pi@roam-1.local"
        )


def test_a_device_with_the_files_of_a_later_version_is_left_untouched(bed):
    path = bed.devices[1].root / agent.FORMAT_FILE.relative_to("/")
    later = str(FORMAT.version + 1)
    with edited(path, str(FORMAT.version), later):
        assert f"found version {later} of the format of a fleet's state" in only_error(bed, "deploy")
        assert path.read_text().strip() == later


def test_a_changed_host_key_and_its_fix(bed):
    bed.devices[1].new_host_key()
    problem, _, fix = only_error(bed, "deploy").partition("forget the old key: ")
    assert "host key has changed" in problem
    testbed.run("sh", "-c", fix)


def test_mixed_versions_and_a_device_that_joins_late(bed):
    bed.devices[1].shell(f"sed -i '/^__version__/s/0/9/' {agent.SOFTWARE}/lib/*/*/roamcast/node/__init__.py")
    assert "must not be mixed" in only_error(bed, "status")
    assert "found version 9." in only_error(bed, "start")
    assert f"up to date\n{FAULTY}: installed" in fleet(bed, "deploy").stdout
    assert f"already running\n{FAULTY}: joined" in fleet(bed, "start").stdout
    first, second = map(json.loads, fleet(bed, "status", "--json").stdout.splitlines())
    assert first["run"] == second["run"]
    assert second["node"]["node"] == 1


@pytest.mark.parametrize(("folder", "verbs"), [("/opt", "deploy"), ("/var/lib", "deploy status start")])
def test_a_full_sd_card(bed, folder, verbs):
    bed.devices[1].shell(f"mount -t tmpfs -o size=1M card {folder}; ! cat /dev/zero > {folder}/video; true")
    try:
        for verb in verbs.split():
            assert "the card is full (0 MB free" in only_error(bed, verb)
    finally:
        bed.devices[1].shell(f"umount {folder}")


def test_sudo_asks_for_a_password(bed, monkeypatch):
    bed.devices[1].shell("echo pi:raspberry | chpasswd -c SHA256")
    with edited(bed.devices[1].root / "etc/sudoers", "NOPASSWD:", ""):
        assert "sudo asks for a password" in only_error(bed, "status")
        monkeypatch.setattr(ssh, "prompt_for_password", lambda: "strawberry")
        assert "refused the password" in only_error(bed, "status")
        monkeypatch.setattr(ssh, "prompt_for_password", lambda: "raspberry")
        assert fleet(bed, "status").returncode == 0


def test_a_node_that_cannot_start_gives_its_reason(bed):
    with edited(bed.folder / "fleet.toml", "id = 1,", 'id = 1, interface = "wlan7",'):
        assert "did not start: there is no interface wlan7" in only_error(bed, "start")


def test_a_start_timeout_does_not_quote_the_log_as_its_reason(bed):
    drop_in = f"{agent.UNITS}/roamcast.service.d"
    device = bed.devices[1]
    device.shell(f"mkdir {drop_in}; printf '[Service]\\nExecStartPre=sleep 80\\n' > {drop_in}/slow.conf")
    try:
        assert "still starting after 60 s" in only_error(bed, "start")
    finally:
        device.shell(f"rm -r {drop_in}; systemctl daemon-reload")


def test_the_logs_are_kept_on_the_card(bed):
    assert fleet(bed, "start").returncode == 0
    assert "node 0, epoch" in bed.devices[0].shell("journalctl --directory=/var/log/journal --identifier=roamcast")


def test_status_reports_a_dead_radio_and_the_node_that_it_isolates(bed):
    assert fleet(bed, "start").returncode == 0
    bed.devices[1].shell("ip link set wlan0 down")
    try:
        testbed.wait_for(lambda: "(id 0): it is isolated" in fleet(bed, "status").stderr)
        result = fleet(bed, "status")
        assert f"{FAULTY}: its radio is dead (wlan0 is down)" in result.stderr
        assert result.returncode == 1
    finally:
        bed.devices[1].shell("ip link set wlan0 up")


@pytest.mark.parametrize("verb", ["status", "stop"])
def test_a_dead_device_costs_one_short_survey_of_the_mesh(bed, monkeypatch, verb):
    assert fleet(bed, "start").returncode == 0
    bed.cable(1, False)
    try:
        assert fleet(bed, "status").returncode == 0  # leaves a recent report at the gateway
        bed.devices[1].power_off()
        sleeps = []
        clock = SimpleNamespace(**vars(time) | {"sleep": lambda delay: (sleeps.append(delay), time.sleep(delay))})
        monkeypatch.setattr(mesh, "time", clock)
        began = time.monotonic()
        result = fleet(bed, verb)
        print(f"fleet {verb} took {time.monotonic() - began:.1f} s")
        assert result.returncode == 1
        assert f"{FAULTY}: unreachable by SSH and over the mesh" in result.stderr
        assert 0 < sum(sleeps) <= mesh.ASK_INTERVAL + mesh.WATCH_TIME
        assert f"ConnectTimeout={ssh.QUICK_CONNECT_TIMEOUT} " in (bed.folder / "ssh/commands").read_text()
    finally:
        bed.cable(1, True)
        if bed.devices[1].pid is None:
            bed.devices[1].power_on()


def test_a_late_device_joins_the_run_for_which_the_others_left_the_home_network(bed):
    first, late = bed.devices
    state = f'{{"network": "home", "error": null, "modified": \'$(date -r {agent.NODE_FILE} +%s%N)\'}}'
    with edited(bed.folder / "fleet.toml", "devices =", "management = false\ndevices ="):
        assert fleet(bed, "deploy").returncode == 0
        try:
            for present, absent in ((first, late), (late, first)):
                present.shell(f"mkdir {agent.RADIO_STATE.parent}; echo '{state}' > {agent.RADIO_STATE}")
                with edited(absent.root / "etc/ssh/authorized_keys", "ssh-", "# ssh-"):
                    result = fleet(bed, "start")
        finally:
            for device in bed.devices:
                device.shell(f"rm -rf {agent.RADIO_STATE.parent}")
    assert f"{FAULTY}: joined" in result.stdout


def test_a_device_without_a_radio(bed):
    with edited(bed.folder / "fleet.toml", "id = 1,", 'id = 1, radio = {ibss = "walk", channel = 1},'):
        assert "leave out [radio]" in only_error(bed, "deploy")


def test_the_units_are_valid_and_the_doctor_runs_on_a_device(bed):
    # No gpsd runs before a walk, and the doctor would report that.
    with edited(bed.folder / "fleet.toml", 'gpsd = "localhost"', 'disk = 30\nmqtt = ["a b/+/100%", "$x/#"]'):
        assert fleet(bed, "deploy").returncode == 0
    assert bed.devices[0].shell(f"systemd-analyze verify {agent.UNITS}/roamcast*.service 2>&1") == ""
    assert "ok       address: 10.77.0.10" in testbed.run("ssh", "roam-0.local", "roamcast doctor")


def test_the_devices_own_python_imports_the_client(bed):
    testbed.run("ssh", "roam-0.local", "python3 -c 'from roamcast import Client'")


def test_plain_sshd_in_namespaces_that_share_a_file_system(bed):
    host = bed.devices[0]
    script = "ip link add air up type bridge; ip address add 10.9.0.1/24 dev air"
    for n in (2, 3):
        script += f"""
            ip netns add n{n}; ip link add v{n} up master air type veth peer wlan0 netns n{n}
            ip -n n{n} address add 10.9.0.{n}/24 brd + dev wlan0; ip -n n{n} link set wlan0 up
            nsenter --net=/run/netns/n{n} /usr/sbin/sshd"""
    host.shell(script)
    with (bed.folder / "ssh/config").open("a") as file:
        file.write("Host 10.9.0.*\nUser pi\nProxyJump roam-0.local\n")
    (bed.folder / "plain.toml").write_text(
        'scenario = "walk.toml"\nmqtt = ["#"]\ndevices = [{id = 0, host = "10.9.0.2"}, {id = 1, host = "10.9.0.3"}]'
    )

    def plain(verb, *options, code=0) -> str:
        result = here("fleet", verb, "plain.toml", "-q", *options, cwd=bed.folder)
        assert result.returncode == code, result.stderr
        return result.stdout + result.stderr

    assert plain("deploy").count("nothing starts at boot") == 2
    plain("start")
    command = "/var/lib/roamcast-fleet/0/usr/local/bin/roamcast sub -C 8 -W 40 'kind = \"heartbeat\"'"
    assert '"event": "1.' in testbed.run("ssh", "10.9.0.2", command)
    host.shell("kill -9 $(cat /var/lib/roamcast-fleet/1/roamcast.service.pid)")
    assert "(id 1): roamcast.service is down" in plain("status", code=1)
    assert "already running\n10.9.0.3 (id 1): joined" in plain("start")
    until(lambda: here("fleet", "status", "plain.toml", cwd=bed.folder).returncode == 0, "the nodes stay isolated")
    assert plain("status").count("running") == 2
    assert plain("stop").count("stopped") == 2
    assert "roamcast-fleet" not in host.shell("cat /proc/[0-9]*/cmdline || true")
    plain("collect", "--no-analysis", "--out", "plain")
    assert len(list(bed.folder.glob("plain/nodes/*.jsonl"))) == 2


def test_a_device_without_its_cable_starts_and_reports_over_the_mesh(bed):
    assert fleet(bed, "deploy").returncode == 0
    bed.cable(1, False)
    try:
        with edited(bed.folder / "walk.toml", "[run]", 'node.strategy = "mpl"\n[run]'):
            assert f"{FAULTY}: started, over the mesh" in fleet(bed, "start").stdout
        with edited(bed.folder / "fleet.toml", "devices =", "port = 4800\ndevices ="):
            assert "nothing was started" in fleet(bed, "start").stderr
        first, second = map(json.loads, fleet(bed, "status", "--json").stdout.splitlines())
    finally:
        bed.cable(1, True)
    assert (second["run"], second["hops"], second["node"]["node"]) == (first["run"], 1, 1)
    assert second["node"]["interfaces"] == first["node"]["interfaces"]
    assert '"mpl"' in bed.devices[1].shell(f"cat {agent.NODE_FILE}")


@pytest.mark.real_time
def test_the_results_of_a_run_over_the_mesh_cover_only_the_scenario(bed):
    assert fleet(bed, "deploy").returncode == 0
    bed.cable(1, False)
    try:
        with edited(bed.folder / "walk.toml", "1800\nwarm_up = 10", "12\nwarm_up = 2\ngrace = 1\ndeadline = 1"):
            assert f"{FAULTY}: started, over the mesh" in fleet(bed, "start").stdout
    finally:
        bed.cable(1, True)
    begins = json.loads(bed.devices[0].shell(f"cat {agent.RUN_FILE}"))["begins"]
    time.sleep(max(begins + 20 - time.time(), 0))
    assert fleet(bed, "stop").returncode == 0
    assert "(0, 1), 12.0 s" in fleet(bed, "collect", "--no-analysis", "--out", "late").stdout
    shutil.rmtree(bed.folder / "fleet.records")
    for node, records in written(bed.folder / "late").items():
        calls = player.read_calls(bed.devices[node].root / player.WORKLOAD.relative_to("/"))
        planned = [due for due, method, _ in calls if method == "publish"]
        assert [item["t"] for item in records if item["kind"] == "published"] == pytest.approx(planned, abs=0.2)
        assert max(item["t"] for item in records) == 12


def test_the_listener_has_no_privileges_and_reports_a_failed_node(bed):
    assert fleet(bed, "start").returncode == 0
    device = bed.devices[1]
    process = f"/proc/$(systemctl show --value --property=MainPID {agent.MANAGER_UNIT})"
    assert device.shell(f"stat -c %U {process}") == "roamcast\n"
    assert {"CapBnd:\t0000000000000000", "Seccomp:\t2"} <= set(device.shell(f"cat {process}/status").splitlines())
    assert device.shell(f"cat {process}/root{agent.BOOT_ID}") == device.shell(f"cat {agent.BOOT_ID}")
    device.shell("systemctl stop roamcast")
    bed.cable(1, False)
    try:
        testbed.wait_for(lambda: f"{FAULTY}: roamcast.service is down" in fleet(bed, "status").stderr)
    finally:
        bed.cable(1, True)


def test_the_sandbox_of_the_radio_service_allows_its_work(bed):
    """The guest, which runs the service itself, cannot filter system calls."""
    program = (
        "from roamcast.extensions.deployment.fleet.device import agent, radio; agent.list_runs(); "
        "radio.CONTACT_FILE.touch(); radio.TAKEN_FILE.touch(); assert radio.interface_state('wlan0', 'ipv4').address"
    )
    script = (
        f'{agent.SOFTWARE}/bin/python -c "{program}"; ip link set wlan0 up; '
        "systemctl mask --runtime --now wpa_supplicant; systemctl unmask --runtime wpa_supplicant"
    )
    device = bed.devices[0]
    unit = units.radio(["/bin/sh", "-ec", script]).replace("Restart=on-failure", "Type=oneshot")
    (device.root / "etc/systemd/system/trial.service").write_text(unit)
    try:
        device.shell("systemctl start trial || { journalctl --unit trial; false; }")
    finally:
        device.shell(f"rm -rf {agent.RADIO_STATE.parent}")


def test_root_follows_no_link_that_the_node_plants(bed):
    assert fleet(bed, "start").returncode == 0
    device = bed.devices[1]
    as_node = "setpriv --reuid=roamcast --regid=netdev --clear-groups"
    device.shell("mkdir /etc/empty; echo '{\"time\": 4711}' > /etc/secret; chmod 640 /etc/secret")
    assert fleet(bed, "stop").returncode == 0
    try:
        device.shell(f"{as_node} ln -sf /etc/secret {agent.CURRENT_RUN}/progress.json")
        assert json.loads(fleet(bed, "status", "--json").stdout.splitlines()[1])["time"] is None
        device.shell(f"{as_node} ln -sf /etc/secret {agent.CURRENT_RUN}/1.jsonl.1")
        assert "Permission denied" in fleet(bed, "collect", "--no-analysis", "--out", "links").stderr
        coming = " ".join(time.strftime("%Y%m%d-%H%M%S", time.localtime(time.time() + t)) for t in range(1, 120))
        device.shell(f"for run in {coming}; do {as_node} ln -s /etc/empty {agent.RUNS}/$run; done; sleep 1")
        assert "is a link" in only_error(bed, "start")
        assert device.shell("stat -c %U /etc/empty; ls -A /etc/empty") == "root\n"
    finally:
        device.shell(f"find {agent.RUNS} -type l -delete")
        shutil.rmtree(bed.folder / "fleet.records", ignore_errors=True)


def test_serve_shows_the_fleet(bed, monkeypatch):
    assert fleet(bed, "start").returncode == 0
    monkeypatch.setitem(ENVIRONMENT, "PATH", bed.environment["PATH"])
    server = start("serve", "fleet.toml", "--port", 0, cwd=bed.folder)
    try:
        url = server.stdout.readline().split()[4]

        def is_complete() -> bool:
            with build_opener(ProxyHandler({})).open(f"{url}live.json") as response:
                data = json.load(response)
            return data["radio"][:2] == data["tree"][:2] == [0, 1] and all(host["delivered"] for host in data["hosts"])

        testbed.wait_for(is_complete)
    finally:
        server.send_signal(signal.SIGINT)
        errors = server.communicate(timeout=60)[1]
    assert (server.returncode, errors) == (0, "")


def test_the_monitor_reconnects_and_a_stopped_device_stays_stopped(bed):
    assert fleet(bed, "start").returncode == 0
    with status.Monitor(config.load(bed.folder / "fleet.toml")) as monitor:
        testbed.wait_for(lambda: all(item.node and item.node["counters"]["delivered"] for item in monitor.latest()))
        assert fleet(bed, "stop").returncode == 0
        bed.devices[1].power_off()
        testbed.wait_for(lambda: "unreachable" in str(monitor.latest()[1].error))
        bed.devices[1].power_on()
        testbed.wait_for(lambda: monitor.latest()[1].error is None)
        assert monitor.latest()[1].node is None


@pytest.mark.real_time
def test_a_signed_desk_replay_and_an_interrupted_collection(bed):
    (bed.folder / "apart.movements").write_text("0 0 0 12 0 0\n0 40 0 12 160 0\n")  # out of range after 6 s
    (bed.folder / "desk.toml").write_text(
        'base = "walk.toml"\nrun = {duration = 12, warm_up = 1, grace = 1, deadline = 1}\nnode.signatures = true\n'
        'mobility.trace = "apart.movements"\nradio.range = 100\n'
    )
    with edited(bed.folder / "fleet.toml", '"walk.toml"', '"desk.toml"\ndesk = true'):
        assert (result := fleet(bed, "start")).returncode == 0, result.stderr
        time.sleep(21)
        testbed.wait_for(lambda: fleet(bed, "status").stdout.count("finished") == 2, 5)  # progress is saved every 2 s
        assert fleet(bed, "stop").returncode == 0
    result = fleet(bed, "collect", "--no-analysis", "--out", "desk")
    print(result.stdout)
    assert result.returncode == 0, result.stderr
    assert "kept in step" in result.stdout, result.stderr
    records = list(map(json.loads, (bed.folder / "desk/nodes/0.jsonl").read_text().splitlines()))
    assert sum(record["kind"] == "published" for record in records) == 12
    assert 4.9 < max(r["t"] for r in records if r["kind"] == "delivered" and r["event"].startswith("1.")) < 6.1

    copies = {path: path.read_bytes() for path in sorted(bed.folder.glob("fleet.records/*/*/*.jsonl"))}
    interrupted, rotated = copies
    interrupted.write_bytes(copies[interrupted][:-2000])
    shutil.copy(interrupted, rotated)
    assert "of which 2 kB are new" in fleet(bed, "collect", "--no-analysis", "--out", "desk").stdout
    with safety():
        assert all(path.read_bytes() == data for path, data in copies.items())
    assert "does not hold run" in fleet(bed, "collect", "--out", "wheelhouse").stderr

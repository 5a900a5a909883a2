"""Key files and passphrases: creation, parsing and rotation. Secrets appear in no other output."""

import hashlib
import signal

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.node.client import Client
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.host.keys import keyfile
from tests.node.support.host import field_hosts
from tests.node.support.host.field_hosts import as_root, hosts, joined, three  # noqa: F401  fixtures
from tests.support.command import here
from tests.support.real_time import safety

DIGITS = "5a" * 32
PASSPHRASE = "nobody may ever see this"
SCENARIO = f"""
[run]
duration = 8
warm_up = 3
deadline = 2
grace = 1
journal = true
[hosts]
count = 2
[mobility]
positions = [[0, 0], [10, 0]]
[node]
secret = "{PASSPHRASE}"
[workload]
kinds = 1
subscriptions = 1
publish_interval = 1.0
"""


def write_private(path, text):
    path.write_text(text)
    path.chmod(0o600)
    return path


def test_new_keys_are_random_private_and_added_without_changing_the_sending_key(tmp_path):
    said = [here("key", "new", name, cwd=tmp_path).stdout for name in ("a", "a", "b")]
    a, b = (keyfile.read(tmp_path / name) for name in "ab")
    assert (a.numbers, a.sending, b.numbers) == ([0, 1], 0, [0])
    assert "send = 1" in said[1]
    secrets = {key.secret.hex() for key in (*a.keys, *b.keys)}
    assert len(secrets) == 3
    assert not any(secret in "".join(said) + repr(a) for secret in secrets)
    assert {path.name: path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == {"a": 0o600, "b": 0o600}


def test_a_new_key_keeps_the_comments_of_its_file(tmp_path):
    text = f'send = 1\n[keys]\n# 0 = "{DIGITS}"\n1 = "{DIGITS}"  # für März'
    keys = keyfile.add(path := write_private(tmp_path / "keys", text))[1]
    assert text in path.read_text()
    assert keyfile.read(path) == keys
    keys = keyfile.add(write_private(path, f'keys.1 = "{DIGITS}"\nsend = 1\n'))[1]  # where no line can be appended
    assert keyfile.read(path) == keys


def test_key_numbers_wrap_and_run_out(tmp_path):
    path = write_private(tmp_path / "keys", f'send = 14\n[keys]\n14 = "{DIGITS}"\n')
    assert [keyfile.add(path)[0] for _ in range(15)] == [15, *range(14)]
    with pytest.raises(keyfile.KeyFileError, match="found 16 keys"):
        keyfile.add(path)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (DIGITS, "not a key file"),
        (f'send = "{DIGITS}"\n[keys]\n', "not a key file"),
        (f'send = 0\n[keys]\n0 = "{DIGITS}5a"\n', "a damaged line"),
        (f'send = 0\n[keys]\n0 = "{DIGITS}x"\n', "a damaged line"),
        (f'send = 0\n[keys]\n{DIGITS} = "0"\n', "a damaged line"),
        (f'send = 1\n[keys]\n0 = "{DIGITS}"\n', "key 1 is the sending key"),
    ],
)
def test_an_invalid_file_is_refused_without_being_quoted_or_overwritten(tmp_path, text, says):
    path = write_private(tmp_path / "keys", text)
    done = here("key", "new", "keys", cwd=tmp_path)
    assert done.returncode == 2
    assert says in done.stderr
    assert "5a5a" not in done.stderr
    assert path.read_text() == text


@pytest.mark.parametrize(
    ("text", "mode", "says"),
    [
        ('keys = "keys"\n', 0o640, "found the mode 0640"),
        ('keys = "none"\n', 0o600, "none: No such file"),
        (f'keys = "keys"\n[node]\nsecret = "{PASSPHRASE}"\n', 0o600, "found together with a key file"),
        ('[node]\nsecret = "emulated"\n', 0o600, "which everybody knows"),
        ("[node]\nsecret = 5959\n", 0o600, "node.secret: found another type"),
    ],
)
def test_node_refuses_an_unsafe_key(tmp_path, text, mode, says):
    write_private(tmp_path / "keys", f'send = 0\n[keys]\n0 = "{DIGITS}"\n').chmod(mode)
    write_private(tmp_path / "node.toml", f'id = 1\ninterface = "none"\n{text}')
    done = here("node", "--config", "node.toml", cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert says in done.stderr, done.stderr
    assert done.stderr.count("\n") == 1, done.stderr


def test_passphrase_uses_scrypt_and_a_short_one_gives_a_warning():
    right = hashlib.scrypt(b"abc", salt=b"roamcast group key", n=32768, r=8, p=1, maxmem=2**26, dklen=32)
    assert Keyring.from_passphrase("abc").sending_key.secret == right
    doubted = [bool(list(NodeConfig(secret=text).warnings())) for text in ("x" * 15, "x" * 16, "emulated", "")]
    assert doubted == [True, False, False, False]


def test_a_run_does_not_store_the_secret_but_replays_when_given_it(tmp_path):
    path = write_private(tmp_path / "s.toml", SCENARIO)
    run = runner.run(topologies.load(path), tmp_path / "run")
    key = Keyring.from_passphrase(PASSPHRASE).sending_key.secret
    stored = b"".join(file.read_bytes() for file in run.rglob("*") if file.is_file())
    assert not any(secret in stored for secret in (PASSPHRASE.encode(), key, key.hex().encode()))
    replay = "journal", "run/journals/0.journal", "--check", "run/nodes/0.jsonl"
    assert "give it with --keys" in here(*replay, cwd=tmp_path).stderr
    assert "all the same" in here(*replay, "--keys", "s.toml", cwd=tmp_path).stdout
    again = runner.run(topologies.load(run / "scenario.toml"), tmp_path / "again")
    assert (again / "nodes/0.jsonl").read_bytes() == (run / "nodes/0.jsonl").read_bytes()


@pytest.mark.extended
def test_no_secret_goes_into_arguments_or_the_table_of_a_study(tmp_path):
    write_private(tmp_path / "s.toml", SCENARIO)
    (tmp_path / "study.toml").write_text('base = "s.toml"\nseeds = [1]\n[grid]\nnode.secret = ["", "hush"]\n')
    for words in (["run", "s.toml", "--set", "node.secret=hush"], ["sweep", "study.toml"]):
        done = here(*words, cwd=tmp_path)
        said = done.stdout + done.stderr
        assert done.returncode == 2
        assert "node.secret: found a secret" in said
        assert "hush" not in said


@as_root
@pytest.mark.real_time
@pytest.mark.expensive
def test_three_real_nodes_change_their_key_and_lose_no_event(three, tmp_path):  # noqa: F811
    path = tmp_path / "keys"
    keyfile.add(path)
    write_private(tmp_path / "quick.toml", field_hosts.QUICK.partition("secret")[0] + "hello_losses = 10\n")
    for host in three:
        host.start("--keys", str(path), "--journal", str(tmp_path / f"{host.node}.journal"))
    joined(three)
    with Client(three[0].socket) as publisher, Client(three[2].socket) as subscriber:
        subscriber.subscribe("step >= 0")
        subscriber.settle()
        with Client(three[1].socket) as middle:  # the tree may be a chain, and `settle` waits for one hop
            middle.settle()
        keyfile.add(path)
        both = path.read_text()
        second = both.replace("send = 0", "send = 1")
        last = "".join(line for line in second.splitlines(True) if not line.startswith("0 ="))
        for step, text in enumerate((both, "damaged", second, last)):
            path.write_text(text)
            for host in three:
                host.process.send_signal(signal.SIGHUP)
                said = next(line for line in host.process.stderr if str(path) in line)
                assert ("keeps its current keys" if text == "damaged" else "sending with key") in said
                publisher.publish({"step": step})
                assert subscriber.receive(field_hosts.PATIENCE).attributes == {"step": step}
    assert [len(host.kinds("node_started")) for host in three] == [1, 1, 1]
    three[0].end()
    with safety():
        assert keyfile.read(path).sending_key.secret.hex() not in (tmp_path / "1.journal").read_text()
    path.write_text(both)
    done = here("journal", "1.journal", "--check", "1.jsonl", "--keys", "keys", cwd=tmp_path)
    with safety():
        assert "all the same" in done.stdout, done.stdout + done.stderr


@as_root
@pytest.mark.real_time
@pytest.mark.expensive
def test_node_without_a_key_warns(three, tmp_path):  # noqa: F811
    (tmp_path / "quick.toml").write_text("")
    three[0].start()
    assert "node 1" in three[0].process.stderr.readline()
    assert "no group key" in three[0].process.stderr.readline()


def test_an_oversized_key_file_is_refused(tmp_path):
    keyfile.add(file := tmp_path / "keys")
    file.write_text(f'{file.read_text()}#{"-" * keyfile.MAX_BYTES}\n1 = "{"ab" * 32}"\n')
    with pytest.raises(keyfile.KeyFileError, match="at most 1 MiB"):
        keyfile.read(file)

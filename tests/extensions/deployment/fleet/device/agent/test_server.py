"""The session of a device's agent."""

import errno
import importlib
import json
import signal
from types import SimpleNamespace


def test_only_a_leased_device_ends_a_silent_session_and_any_end_releases_it(card, monkeypatch, capsys):
    def write():
        raise OSError(errno.ENOSPC, "No space left on device")

    agent = card.agent
    agent.write = write
    server = importlib.import_module(f"{agent.__name__}.server")
    alarms = []
    handlers = {}
    server.signal = SimpleNamespace(**vars(signal) | {"alarm": alarms.append, "signal": handlers.__setitem__})
    server.os = SimpleNamespace(umask=int, environ={"PATH": "/bin"})
    requests = [["stored_format", [], {}], ["lease", [], {"run": "emulated"}], ["write", [], {}]]
    monkeypatch.setattr("sys.stdin", map(json.dumps, requests))
    server.serve()
    replies = [json.loads(line.removeprefix(server.PREFIX)) for line in capsys.readouterr().out.splitlines()]
    assert replies[:2] == [{"result": 0}, {"result": None}]
    assert replies[2]["error"].startswith("the card is full (0 MB free")
    assert alarms == [0, 0, 20, 0, 20]
    assert handlers.keys() == {signal.SIGALRM, signal.SIGHUP, signal.SIGTERM}
    assert not agent.leasing.is_leased()

"""Piped commands on their way to Mininet-WiFi's prompt."""

import socket
from types import SimpleNamespace

from roamcast.emulation.worlds.mininet import prompt


def test_each_prompt_gets_one_piped_line_and_the_end_of_the_input_exits(tmp_path, monkeypatch):
    def select(readable, *_):
        """Play the driver, whose prompt comes in two pieces. The input is always ready."""
        if 0 in readable:
            return [0], [], []
        if not outputs:
            return [connection.fileno()], [], []
        driver.send(outputs.pop(0))
        return [terminal.fileno()], [], []

    outputs = [b"mininet-", b"wifi> ", b"sta0\n", prompt.PROMPT, prompt.PROMPT]
    (tmp_path / "0").write_text("nodes\nlinks")
    monkeypatch.setattr(prompt, "open", lambda number, mode, **_: (tmp_path / str(number)).open(mode), raising=False)
    monkeypatch.setattr(prompt, "select", SimpleNamespace(select=select))
    monkeypatch.setattr(prompt.os, "isatty", lambda descriptor: False)
    driver, terminal = socket.socketpair()
    with driver, terminal, socket.socket(socket.AF_UNIX) as connection:
        prompt.relay(connection, terminal.fileno())
        assert driver.recv(100, socket.MSG_DONTWAIT) == b"nodes\nlinks\nexit\n"
    assert (tmp_path / "1").read_bytes() == prompt.PROMPT + b"sta0\n" + prompt.PROMPT * 2

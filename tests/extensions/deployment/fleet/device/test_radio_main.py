"""How the radio's service follows a new node file and publishes its state."""

import os
from types import SimpleNamespace

from roamcast.extensions.deployment.fleet.device import radio


def test_the_radio_leaves_its_cell_only_for_another_interface_or_for_good(card, monkeypatch):
    class Service:
        error = None

        def __init__(self, setup):
            self.setup = setup
            self.network = None
            steps.append(f"{setup.interface} on {setup.network.channel}")

        def step(self):
            self.network, self.step = None, lambda: setattr(self, "network", "cell")

        def leave_cell(self):
            steps.append(f"{self.setup.interface} leaves")

    def configure(text):
        agent.NODE_FILE.write_text(f"id = 3\n{text}")
        os.utime(agent.NODE_FILE, ns=(0, len(changes) * 10**9))

    def sleep(seconds):
        state = agent.state()["radio"]
        steps.append(state and state["network"])
        configure(changes.pop(0))

    agent = card.agent
    steps = []
    first = 'interface = "wlan0"\n[radio]\nibss = "walk"\nchannel = 1\n'
    moved = first.replace("= 1", "= 6")
    changes = [f"port = 7000\n{first}", moved, moved.replace("wlan0", "wlan1"), moved.replace("wlan0", "wlan1"), ""]
    configure(first)
    agent.RADIO_STATE.parent.mkdir()
    monkeypatch.setattr(radio, "agent", agent)
    monkeypatch.setattr(radio, "RadioService", Service)
    monkeypatch.setattr(radio, "time", SimpleNamespace(sleep=sleep))
    monkeypatch.setattr(radio, "signal", SimpleNamespace(signal=lambda *_: None, SIGTERM=15))
    radio.main()
    assert steps == [
        *("wlan0 on 1", None, "cell"),
        *("wlan0 on 6", None),
        *("wlan0 leaves", "wlan1 on 6", None, "cell", "wlan1 leaves"),
    ]
    assert not agent.RADIO_STATE.exists()

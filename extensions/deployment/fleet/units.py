"""The systemd units of a device. Every service that handles input from the radio runs in a sandbox."""

import json

from roamcast.extensions.deployment import systemd
from roamcast.extensions.deployment.fleet.device import agent

_TEMPLATE = """\
[Unit]
Description=Roamcast %j
{order}

[Service]
ExecStart={command}
SyslogIdentifier=roamcast
{settings}
[Install]
WantedBy=multi-user.target
"""
_RESTART = "Restart=always\nRestartSec=5\n"
# A sandbox mounts /proc anew, which would hide a container's own boot id from `ScenarioClock`.
_SANDBOX = f"{systemd.SANDBOX}ProtectHome=yes\nPrivateTmp=yes\nBindReadOnlyPaths={agent.BOOT_ID}\n"
_CLIENT = _RESTART + systemd.UNPRIVILEGED + _SANDBOX
_MANAGER = f"{_CLIENT}RuntimeDirectory=roamcast-manager\nRuntimeDirectoryMode=0700\n"
# The service ends its processes itself, so that they write their records. It stays down after a failure.
_HOST = f"{systemd.UNPRIVILEGED}{_SANDBOX}RuntimeDirectory=roamcast\nKillMode=mixed\n"
_EXECUTOR = f"""\
{_RESTART}RuntimeDirectory=roamcast-executor
RestrictAddressFamilies=AF_UNIX
ProtectSystem=yes
ProtectHome=yes
NoNewPrivileges=yes
"""
# NetworkManager and systemd take orders only from root. `agent.as_node_user` needs the last two capabilities.
_RADIO = f"""\
Restart=on-failure
RestartSec=30
RuntimeDirectory=roamcast-radio
RuntimeDirectoryPreserve=yes
StateDirectory=roamcast-radio
CapabilityBoundingSet=CAP_NET_ADMIN CAP_SETUID CAP_SETGID
DevicePolicy=closed
DeviceAllow=/dev/rfkill rw
IPAddressDeny=any
{_SANDBOX}SystemCallFilter=@setuid
"""
_WAIT_FOR_RADIO = f"ExecStartPre=/bin/sh -c 'until [ -e {agent.RADIO_STATE} ]; do sleep 1; done'"


def node(has_radio: bool) -> str:
    """Return the node's unit."""
    # systemd resolves writable paths as root, so none may lie within a folder of the node.
    return systemd.unit(agent.COMMAND, agent.NODE_FILE, [agent.STATE], _WAIT_FOR_RADIO if has_radio else "")


def client(command: list[str]) -> str:
    """Return the unit of a client of the node. Like the node, a client may keep files in `agent.STATE`."""
    # The node stops first, so that its records show no deliberate unsubscription.
    return _unit(command, _CLIENT, "Before=roamcast.service")


def host(command: list[str]) -> str:
    """Return the unit of device/host_service.py."""
    return _unit(command, _HOST)


def manager(command: list[str]) -> str:
    """Return the unit of device/management_daemon.py."""
    return _unit(command, _MANAGER)


def executor(command: list[str]) -> str:
    """Return the unit of device/executor.py."""
    return _unit(command, _EXECUTOR)


def radio(command: list[str]) -> str:
    """Return the unit of device/radio.py."""
    return _unit(command, _RADIO, "After=network.target NetworkManager.service")


def _unit(command: list[str], settings: str, order: str = "") -> str:
    line = " ".join(json.dumps(word, ensure_ascii=False) for word in command)
    return _TEMPLATE.format(command=line.replace("%", "%%").replace("$", "$$"), settings=settings, order=order)

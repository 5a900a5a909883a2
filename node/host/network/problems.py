"""The faults of a host's network set-up that keep nodes in range from hearing each other, with their remedies."""

import shutil
from typing import NamedTuple

# A node's address announcements use the port that is this far above its own. A fleet's commands use the one between.
ANNOUNCEMENT_PORT_OFFSET = 2
# The name of the problem that two nodes have one id.
SHARED_ID = "shared id"
# An ordinary user's PATH lacks the folders of administrative programs.
_PROGRAM_FOLDERS = "/usr/sbin:/sbin:/usr/bin:/bin"


class Problem(NamedTuple):
    """A fault: its short `name`, what was `found`, and the `fix`."""

    name: str
    found: str
    fix: str


def firewall(interface: str, port: int, is_outgoing: bool) -> Problem:
    """Describe a firewall of this host that drops a node's datagrams in one direction."""
    direction = "outgoing" if is_outgoing else "incoming"
    last = port + ANNOUNCEMENT_PORT_OFFSET
    if shutil.which("ufw", path=_PROGRAM_FOLDERS):
        fix = f"sudo ufw allow {'out' if is_outgoing else 'in'} on {interface} to any port {port}:{last} proto udp"
    elif shutil.which("firewall-cmd", path=_PROGRAM_FOLDERS) and not is_outgoing:
        fix = f"sudo firewall-cmd --permanent --add-port={port}-{last}/udp && sudo firewall-cmd --reload"
    else:
        chain = "output" if is_outgoing else "input"
        fix = f"insert `udp dport {port}-{last} accept` into the {chain} chain that `sudo nft list ruleset` shows"
    return Problem("firewall", f"this host drops {direction} datagrams for UDP port {port} on {interface}", fix)


def shared_address(address: str, first: str, second: str) -> Problem:
    """Describe two hosts, named in words, that have the same address."""
    found = f"{first} and {second} both have the address {address}, so they cannot hear each other"
    return Problem("shared address", found, 'give each host its own address, or set family = "ipv6" on all nodes')


def shared_id(node: int, is_own: bool) -> Problem:
    """Describe two running nodes that have the same id."""
    hosts = "this node and another one" if is_own else "two other nodes"
    found = f"{hosts} both have the id {node}, so their events may not arrive"
    return Problem(SHARED_ID, found, "restart one of them with another id; durable subscribers then get its events")


def reverse_path(interface: str, address: str, node: int) -> Problem:
    """Describe a neighbor whose datagrams the kernel drops for their source address (RFC 3704, section 2)."""
    found = f"this host drops the datagrams of node {node}, because it has no route to {address} on {interface}"
    switch_off = f"sudo sysctl net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.{interface.replace('.', '/')}.rp_filter=0"
    return Problem("rp_filter", found, f"put all hosts into one subnet that no other interface uses, or: {switch_off}")

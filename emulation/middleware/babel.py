"""Multi-hop IP routing with babeld (RFC 8966), for systems that expect a routed network."""

import subprocess
from pathlib import Path

from pydantic import Field

from roamcast.emulation import addresses
from roamcast.emulation.linux import programs
from roamcast.emulation.middleware.adapter import Host, Settings

BABEL_PROGRAMS = {"babeld": "babeld", "ip": "iproute2"}
# With a random router id, neighbors accept the routes of a restarted host although its sequence number is lost.
# Smoothed metrics would keep a route after its next hop has moved away.
CONFIG = """\
random-id true
smoothing-half-life 0
interface {interface} type wireless hello-interval {hello_interval:g} link-quality {link_quality}
redistribute local ip {address}/32 allow
redistribute local deny
"""


class BabelSettings(Settings):
    """The keys of [middleware.settings] for babeld."""

    hello_interval: float = Field(0.5, ge=0.01, le=60, description="s: babeld's Hello interval")
    link_quality: bool = Field(False, description="babeld weighs links by their losses (ETX), and drops them later")


def start_babel(host: Host, settings: BabelSettings = BabelSettings()) -> None:
    """Make an ad hoc host an IPv4 router, and leave any other alone. The adapter must require BABEL_PROGRAMS."""
    if not host.ad_hoc:
        return
    # All hosts share a subnet, so a relay would redirect senders to next hops that are out of their range.
    for interface in ("all", host.interface):
        Path("/proc/sys/net/ipv4/conf", interface, "send_redirects").write_text("0")
    ip = programs.which("ip") or "ip"
    # The namespace keeps its routes through a crash, unlike a real host.
    subprocess.run([ip, "route", "flush", "proto", "babel"], check=True)
    # Babel speaks from a link-local IPv6 address, which Mininet-WiFi removes from a script's stations.
    link_local = f"{addresses.link_local(host.id)}/{addresses.IPV6_PREFIX}"
    subprocess.run([ip, "address", "replace", link_local, "dev", host.interface, "nodad"], check=True)
    config = CONFIG.format(
        interface=host.interface,
        hello_interval=settings.hello_interval,
        link_quality=str(settings.link_quality).lower(),
        address=host.addresses[host.id],
    )
    (host.folder / "babeld.conf").write_text(config)
    host.spawn("babeld", "-c", "babeld.conf", "-I", "", "-S", "babeld.state")

"""The guest: a second Linux kernel, run by an ordinary user, that has 802.11 radios and a virtual clock.

It sees this machine's files read-only, and its only network to the outside leads to a run's real devices
(docs/how-to/emulate/netns.md).

packages    Debian packages: download, checksum, unpack
uml         how to compile and boot the kernel
cache       builds a guest once, and finds it again
machine     a running guest, seen from outside
init        its first process
relay       messages and socket connections between the two, through a shared folder
session     a command in the guest, attached to the user's terminal
world, job  a real-time world in the guest: the outer and the inner half
devices     the real devices of such a run
"""

from roamcast.errors import RoamcastError


class GuestError(RoamcastError):
    """The guest cannot be built or started, or it died. The message has one line per problem."""

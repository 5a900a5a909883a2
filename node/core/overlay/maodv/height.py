"""Heights, by which a node knows locally that it is not below another one.

A node's height never falls, and stays below its parent's. A higher node is therefore no descendant: this is the
feasibility condition of Babel (RFC 8966, section 3.5.1), with sequence number and metric in one number. As in Split
Label Routing (Mosko and Garcia-Luna-Aceves, ICDCS 2005), gaps between the heights leave room for repairs.
"""

from typing import Final

MODULUS: Final = 2**64  # heights compare like serial numbers (RFC 1982), so a forged one cannot exhaust them
HOP_GAP: Final = 16  # between a parent and its child, after a beacon
BEACON_RISE: Final = 256 * HOP_GAP  # of a leader per periodic beacon, which restores the gaps at every depth


class Height:
    """The height of one incarnation of a node. Arguments are taken modulo MODULUS."""

    def __init__(self) -> None:
        self.value = 0

    def reaches(self, height: int) -> bool:
        """Return whether this height is at least the given one."""
        return (self.value - height) % MODULUS < MODULUS // 2

    def raise_to(self, height: int) -> None:
        """Rise unless already as high. The node must be a root, or know that its parent is higher than `height`."""
        if not self.reaches(height):
            self.value = height % MODULUS

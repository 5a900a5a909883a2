"""Greetings bring up the links of a node that starts within a running network, in one exchange of beacons.

Our addition, like the triggered HELLOs of RFC 6130. A starting node sends its first beacon at once. Its established
neighbors answer with an early beacon that lists it, and it lists them in its next. Each direction has then been proved,
so neither end waits for `hello_up` beacons. When all nodes start together, nobody answers, and nothing is hurried.
"""

from typing import Final

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.util.ratelimit import Rate, TokenBucket

# A node is starting until it has sent this many beacons. By then its links are up even without greetings.
STARTING_BEACONS: Final = 8
# The first beacon waits at most this share of `hello_interval`, which separates nodes that start together.
FIRST_DELAY: Final = 0.05
# About this many neighbors answer, however many there are. Further answers would only collide.
ANSWERS: Final = 8
# A node answers at most at this rate, per second, so that a host in a loop of restarts takes little airtime.
ANSWER_RATE: Final = Rate(burst=4, per_second=0.5)


class Greetings:
    """Decides which beacons are greetings. The sequence numbers are those of full HELLOs."""

    def __init__(self, node: LocalNode) -> None:
        self._env = node.env
        self._answers = TokenBucket(ANSWER_RATE, node.env.now())
        self._was_greeted = False

    def first_delay(self, interval: float) -> float:
        """Return the seconds until the first beacon, given `hello_interval`."""
        return self._env.random.uniform(0.0, FIRST_DELAY * interval)

    def is_starting(self, sequence: int) -> bool:
        return sequence <= STARTING_BEACONS

    def is_greeting(self, own_sequence: int, their_sequence: int) -> bool:
        """Return whether a beacon comes from a starting node to an established one, or the reverse."""
        return self.is_starting(own_sequence) != self.is_starting(their_sequence)

    def early_beacons(self, own_sequence: int, neighbors: int) -> int:
        """Note a greeting from a new node, and return how many early beacons to send."""
        if self.is_starting(own_sequence):
            self._was_greeted = True
            return 2  # the second makes up for a collision with a late answer
        is_chosen = neighbors <= ANSWERS or self._env.random.random() < ANSWERS / neighbors
        return int(is_chosen and self._answers.try_consume(1, self._env.now()))

    def has_just_arrived(self, own_sequence: int) -> bool:
        return self._was_greeted and self.is_starting(own_sequence)

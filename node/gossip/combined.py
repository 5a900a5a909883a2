"""Combined pull: each round uses subscriber pull with probability `gossip_subscribers`, else publisher pull.

Source: costa-epidemic-reliability, section 5. If the chosen algorithm has nobody to ask, the round uses the other.
"""

from roamcast.node.gossip.publisher_pull import PublisherPull
from roamcast.node.gossip.subscriber_pull import SubscriberPull


class Combined(SubscriberPull, PublisherPull):
    def start_round(self) -> bool:
        pulls = [SubscriberPull, PublisherPull]
        if self._rng.random() >= self._config.gossip_subscribers:
            pulls.reverse()
        return any(pull.start_round(self) for pull in pulls)

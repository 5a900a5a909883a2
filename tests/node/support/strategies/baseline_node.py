"""One broker with a baseline, whose peers are played by the test."""

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.strategy import SendFailure
from tests.node.support.strategies.mesh_node import MeshNode

EVERYBODY = None  # the recipient of a broadcast


class BaselineNode(MeshNode):
    """Node 0, whose radio reports failed unicasts."""

    def __init__(self, strategy, **config):
        super().__init__(strategy, force_beacons=False, **config)
        self._classes = {cls.__name__: cls for cls in self.strategy.messages}
        self._output = []
        self._failure_callbacks = {}  # of the latest unicast, by neighbor
        self._events = 0
        env = self.envs[0]
        env.reports_failures = True
        env.broadcast = lambda datagram: self._transmit(EVERYBODY, datagram)
        env.unicast = env.unicast_with_feedback = self._transmit

    def _transmit(self, recipient, datagram, on_failure=None):
        self._failure_callbacks[recipient] = on_failure
        for message in wire.decode(datagram).messages:
            if type(message) is wire.StrategyControl:
                self._output.append((recipient, message_codec.decode(self._classes[message.kind], message.data)))
            elif type(message) is wire.StrategyEvent:
                self._output.append((recipient, message.event.attributes["n"]))

    def take(self, wait=0.02):
        """Wait, and return the new output: each recipient with a control message, or with the number of an event."""
        self.run(wait)
        output, self._output = self._output, []
        return output

    def tell(self, sender, message):
        self.receive(sender, wire.StrategyControl(type(message).__name__, message_codec.encode(message)))

    def publish(self, **attributes):
        """Publish the next event. Events are numbered from 1."""
        self._events += 1
        self.broker.publish("app", {"n": self._events, **attributes})

    def hand_over(self, sender, source, header=None, **attributes):
        """Receive the next event from a neighbor, and return its id."""
        self._events += 1
        self.receive_event(sender, self._events, header, source=source, attributes={"n": self._events, **attributes})
        return source, 1, self._events

    def fail(self, neighbor, failure=SendFailure.NO_ACK):
        """Report that the latest unicast to a neighbor has failed."""
        self._failure_callbacks[neighbor](failure)

    def counted(self, name):
        return sum(record["amount"] for record in self.of_kind("counted") if record["name"] == name)

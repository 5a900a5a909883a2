"""JEDI's handoff of a roaming client, as in the paper.

This is `handoff_protocol = "jedi"`. Source: cugola-murphy-picco-mobile-environment, section 4 (moveIn).

1. The new broker propagates the client's subscriptions, and buffers the events that they bring.
2. It asks the previous broker to stop.
3. The previous broker stops buffering, and removes the subscriptions.
4. It forwards its buffer.
5. The new broker merges both buffers, and serves the client.

The node has done step 1 when the client arrives, and `Move.fetch` runs steps 2 to 4 and the merge. Unlike in the paper,
the previous broker may be out of reach. The client then waits until a search for it has failed, or for
`handoff_wait` at most, and gets those events late.
"""

from roamcast.node.handoff import HandoffProtocol, Move


class Jedi(HandoffProtocol):
    """Serves a client once the events of its previous brokers have arrived."""

    def on_client_arrived(self, move: Move) -> None:
        move.fetch()
        if move.pending:
            self.call_later(self.parameters.handoff_wait, move.serve)
        else:
            move.serve()

    def on_fetch_ended(self, move: Move, previous_broker: int, outcome: str) -> None:
        if not move.pending:
            move.serve()

    def on_search_failed(self, move: Move) -> None:
        move.serve()


# A copy of this file is a plug-in.
PARTS = {"handoff_protocol": {"my_jedi": {"part": Jedi, "doc": "a copy of jedi"}}}

"""Reliable FIFO channels between neighbors: segments, queues, retransmission and bundling."""

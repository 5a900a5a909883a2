"""Finds the mistakes in a strategy or reconciler that would change a result without raising an exception.

The checks read the plug-in's source before any node starts. So they give the same answer in every world, and cover
the branches that a short run never takes. They report nothing about an expression whose value they cannot trace.

source         the author's files, and the syntax trees of the functions in them
scope          which object an expression refers to, if that object exists before the node does
reachability   the functions that a node can run
hooks          missing and misnamed hooks, and wrong signatures
shared_state   changes to objects that all simulated hosts share
determinism    random numbers and clocks that the run does not control
actions        actions that are called instead of being passed
"""

"""Finds the mistakes in a part that would change a result without raising an exception.

Most checks read the plug-in's source before any node starts. So they give the same answer in every world, and cover
the branches that a short run never takes. They follow no variable or argument, and leave the rest to `snapshot`.

source         the author's files, and the syntax trees of the functions in them
scope          the functions that a node can run, and the objects that they name
hooks          missing and misnamed hooks, and wrong signatures
shared_state   changes to objects that all simulated hosts share
determinism    random numbers and clocks that the run does not control
snapshot       changes to shared objects that only a simulation shows
"""

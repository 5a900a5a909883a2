"""The world `sim`: a deterministic discrete-event simulation in one process."""

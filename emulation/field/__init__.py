"""Real devices: the collection of their logs into a run directory, and their control (fleet/)."""

"""The live map of `roamcast serve`: the current state of a running emulation or of a fleet."""

"""The radio model: propagation, airtime and the shared medium."""

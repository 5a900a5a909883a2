"""Collection of the logs of real devices into a run directory."""

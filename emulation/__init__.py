"""Running scenarios: worlds, the radio medium, workloads, captures and run directories."""

"""Code shared by the real-time worlds: a run's processes, their timing, and the checks on that timing.

`launcher` runs in the caller's process and starts the `supervisor`, which forks the `medium` and one `host` process per
host. Each world supplies a `plan.Backend`, which creates the hosts' devices and the carrier between them.

The supervisor is the init of a pid namespace. When it dies, the kernel kills all other processes of the run, which
removes their network namespaces and interfaces.
"""

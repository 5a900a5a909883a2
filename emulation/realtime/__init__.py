"""Code shared by the real-time worlds: a run's processes, their timing, and the checks on that timing.

`launcher` runs in the caller's process and starts the `supervisor`, which forks the `medium`, the `worker` processes
that run the nodes, and the hosts' other programs. Each world supplies a `plan.Backend`, which creates the hosts'
devices and the carrier between them.

The supervisor is the init of a pid namespace. When it dies, the kernel kills all other processes of the run, which
removes their network namespaces and interfaces.
"""

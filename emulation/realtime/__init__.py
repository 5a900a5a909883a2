"""Code shared by all real-time worlds: a run's processes, their timing, and the checks on that timing.

    caller.py       the caller's process: progress, Ctrl-C, the end
    supervisor.py   the warm process, init of a pid namespace: forks all others, injects faults
    medium.py       the medium's process, between all hosts
    host.py         one process per host: creates the namespace, answers probes, becomes the node (node.py)

Each world has its own fabric (plan.py): how a host gets its namespace and its wlan0, and the carrier that connects all
hosts. Where the simulator's radio model carries the frames (carrier.py) a world defines only how a frame is read from a
device and written to one.

Everything depends on the supervisor: when it dies for any reason, the kernel kills its entire pid namespace, the last
descriptor of every network namespace closes, and every interface disappears.
"""

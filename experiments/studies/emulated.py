"""Execution of a sweep's runs in netns, hwsim and mininet, each in a worker process on this machine.

Spark cannot schedule these runs: a run in real time needs the whole machine, and a guest needs a core of its own. The
kernel kills a worker when the sweep's process ends, and a run's guest or hosts end with their worker.
"""

import os
import pickle
import selectors
import subprocess
import sys
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from roamcast.emulation.guest.world import GuestWorld, choose
from roamcast.emulation.linux import kernel
from roamcast.emulation.worlds.base import WorldError
from roamcast.experiments.studies.engine import WORKER_DIED, Params, Result
from roamcast.topologies import Scenario


def check_worlds(scenarios: Iterable[Scenario], virtual_time: bool) -> set[str]:
    """Return the names of the worlds that will run in a guest. Raises WorldError with every missing prerequisite."""
    in_guest: set[str] = set()
    problems = []
    for scenario in scenarios:
        world = choose(scenario.run.world, virtual_time)
        if isinstance(world, GuestWorld):
            in_guest.add(scenario.run.world)
        if scenario.mininet and scenario.mininet.cli:
            problems.append("mininet.cli: found true, but a sweep has no prompt; leave it out")
        try:
            world.check(scenario)
        except WorldError as error:
            problems += str(error).splitlines()
    if problems:
        raise WorldError("\n".join(dict.fromkeys(problems)))
    return in_guest


def run_all(
    run: Callable[[Params], Result],
    runs: Sequence[Params],
    on_result: Callable[[Params, Result], None],
    jobs: int | None = None,
) -> None:
    """Execute the runs as `engine.run_all` does: first those in real time, one at a time, and then those in guests.

    params["virtual_time"] tells them apart. Up to `jobs` guests run at once, and at most one per core.
    """
    _run_parallel(run, [params for params in runs if not params["virtual_time"]], on_result, 1)
    _run_parallel(run, [params for params in runs if params["virtual_time"]], on_result, jobs or len(runs))


def _run_parallel(
    run: Callable[[Params], Result], runs: Sequence[Params], on_result: Callable[[Params, Result], None], jobs: int
) -> None:
    cores = sorted(os.sched_getaffinity(0))
    jobs = min(jobs, len(cores), len(runs))
    free_cores = [cores[first::jobs] for first in range(jobs)]  # disjoint, since a guest stays on the core it starts on
    pending = deque(runs)
    with selectors.DefaultSelector() as running:
        try:
            while pending or running.get_map():
                while pending and free_cores:
                    worker = _Worker(run, pending.popleft(), free_cores.pop())
                    running.register(worker, selectors.EVENT_READ, worker)
                for key, _ in running.select():
                    worker = running.unregister(key.fileobj).data
                    on_result(worker.params, worker.result())
                    free_cores.append(worker.cores)
        finally:
            for key in running.get_map().values():
                key.data.kill()


class _Worker:
    """A process that executes one run on the given cores. It becomes readable when the run ends."""

    def __init__(self, run: Callable[[Params], Result], params: Params, cores: list[int]) -> None:
        self.params = params
        self.cores = cores
        # multiprocessing would import the user's script again, and a fork is unsafe beside Spark's threads.
        path = [os.path.abspath(entry) for entry in sys.path]
        code = f"import sys; sys.path[:] = {path!a}; from {__name__} import main; main({os.getpid()})"
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-c", code],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            process_group=0,  # Ctrl-C is for the sweep alone
        )
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._output = self._process.stdout
        with suppress(BrokenPipeError), self._process.stdin as request:  # `result` reports a dead worker
            request.write(pickle.dumps((run, params, cores)))

    def fileno(self) -> int:
        return self._output.fileno()

    def result(self) -> Result:
        """Wait for the process, and return its result or {"failed": reason}."""
        with self._process:
            data = self._output.read()
        result: Result = {"failed": WORKER_DIED} if self._process.returncode else pickle.loads(data)
        return result

    def kill(self) -> None:
        with self._process:
            self._process.kill()


def main(parent: int) -> None:
    """Execute the pickled request on standard input, and write the pickled result to standard output."""
    kernel.die_with_parent(parent)
    with open(os.dup(1), "wb") as output:
        os.dup2(2, 1)  # a plug-in may print
        run, params, cores = pickle.load(sys.stdin.buffer)
        os.sched_setaffinity(0, cores)
        pickle.dump(run(params), output)

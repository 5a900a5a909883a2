"""Parallel execution of runs on Spark, for sweeps, evaluations, batches and lists of seeds.

Each run is a Spark job of its own, submitted from a thread. A result can thus be stored as soon as its run ends, and a
crashed worker fails only one run. Results return through Spark: remote workers need the code and the traces under the
same paths, but no shared folder.
"""

from __future__ import annotations

import signal
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, as_completed
from typing import TYPE_CHECKING, Any

from roamcast.analysis.errors import AnalysisError

if TYPE_CHECKING:
    from pyspark import SparkContext

Params = dict[str, Any]
Result = dict[str, Any]
Progress = Callable[[int, int, int], None]  # numbers of finished, planned and failed runs
JOBS_PER_CORE = 2  # on the embedded Spark, so that the next job is queued when a run ends
MAX_REMOTE_JOBS = 64  # submitted at once to another master, which schedules them
WORKER_DIED = ("Python worker exited unexpectedly", "ExecutorLostFailure", "Python worker failed")


def run_all(
    run: Callable[[Params], Result],
    runs: Sequence[Params],
    on_result: Callable[[Params, Result], None],
    jobs: int | None = None,
    master: str | None = None,
) -> None:
    """Execute the runs, and call `on_result(params, result)` in this thread as each one finishes.

    `run` must be picklable and must not raise. If a worker dies, the result is {"failed": reason}. `jobs` is the number
    of parallel runs, by default one per processor. Raises AnalysisError if Spark fails. Any exception, including
    KeyboardInterrupt, cancels the remaining runs.
    """
    if not runs:
        return
    from roamcast.analysis.spark import session

    # A session that is already running has other users, so its size is left alone.
    embedded = jobs and master is None and not session.runs()
    handler = signal.getsignal(signal.SIGINT)
    context = session.context(f"local[{jobs}]" if embedded else master)
    if signal.getsignal(signal.SIGINT) is not handler:  # PySpark has taken Ctrl-C, but we cancel our jobs ourselves
        signal.signal(signal.SIGINT, handler)
    local = str(context.master).startswith("local") and (embedded or not jobs)
    pool = ThreadPoolExecutor(
        min(len(runs), JOBS_PER_CORE * context.defaultParallelism if local else jobs or MAX_REMOTE_JOBS)
    )
    waiting: dict[Future[Result], Params] = {}
    try:
        waiting.update((pool.submit(_submit, context, run, params), params) for params in runs)
        for future in as_completed(waiting):
            on_result(waiting.pop(future), future.result())
    except BaseException:
        pool.shutdown(wait=False, cancel_futures=True)
        with session.reaching(master):
            context.cancelAllJobs()
        raise
    finally:
        pool.shutdown()


def _submit(context: SparkContext, run: Callable[[Params], Result], params: Params) -> Result:
    from roamcast.analysis.spark.session import reaching

    try:
        with reaching(context.master):
            [result] = context.parallelize([params], 1).map(run).collect()
    except AnalysisError:
        raise
    except Exception as error:
        lines = [line.strip() for line in str(error).splitlines() if line.strip()]
        if any(sign in str(error) for sign in WORKER_DIED):
            return {"parameters": params, "failed": "the process died: it was killed, or the machine ran out of memory"}
        reason = next(
            (line for line in reversed(lines) if "Error" in line and not line.startswith("at ")),
            (lines or [type(error).__name__])[0],
        )
        raise AnalysisError(f"Spark cannot do the runs: {reason[:300]}") from error
    return result

"""A stand-in for a run, in a module that a sweep's worker can import quickly."""

import os
import time


def sleep_or_exit(params: dict) -> dict:
    """Return the worker's cores and when it ran, unless `params` tells it to exit."""
    if params.get("exit"):
        os._exit(1)
    start = time.monotonic()
    print("output must not corrupt the result", flush=True)
    time.sleep(0.3)
    return {"cores": os.sched_getaffinity(0), "start": start, "end": time.monotonic()}

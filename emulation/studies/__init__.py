"""Many simulated runs in parallel: `roamcast sweep`, `run --seeds` and `run --batch`.

`study`, `seeds` and `batch` decide which runs to make. `engine` distributes the runs with Spark, `backends` executes
one run, and `store` keeps the results. `savings` estimates the effect of filtering without a run.
"""

"""Many runs in parallel: `roamcast sweep`, `run --seeds` and the runs of `reproduce`.

`study` decides which runs to make. `engine` distributes simulations with Spark, and `emulated` schedules the runs of
the other worlds. `backends` executes one run, `stored_runs` keeps the results, and `store` locks their folder.
`inputs` finds the files that the runs read. `archive` copies them into the study's folder, with its plug-ins, and
`reproduction` repeats the study from there.
"""

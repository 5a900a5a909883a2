"""Many runs: user-defined studies (`roamcast sweep`), several seeds, batches, and reproductions of the papers.

    engine.py       parallel runs, one Spark task each; simulators.py: the code that a task runs
    results.py, folder.py  stored results
    study.py        a study: its runs, its stopping rule, its table; analysed.py: one run with every metric
    seeds.py, batch.py  `roamcast run --seeds` and `--batch`
    overlay/        the papers' own simulator
    measure.py      scenarios in `sim`, metrics only
    savings.py      what filtering will save in a scenario, estimated without a run
    dynamic_topology/, epidemic/, layered/, mobile/, self_optimizing/, self_stabilizing/
                    the evaluations: figures, quantities, claims
    reproduce.py    an evaluation from end to end: sweep.py (which runs), tables.py, verdicts.py, draw.py, page.py

This package is in emulation/ because it runs simulators. From analysis/ it uses the counting code and the Spark
session.
"""

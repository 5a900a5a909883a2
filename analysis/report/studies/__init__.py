"""The figures, tables and reports of several runs: the seeds of a setting, a comparison or a study."""

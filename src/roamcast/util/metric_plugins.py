"""Where metric plug-ins are found. `analysis/definitions/registry.py` loads them.

This lies below the analysis because the runner, which must not import the analysis, also needs the variable's name.
"""

# These are the group of entry points, the environment variable that lists files, and the attribute in such a file.
METRIC_PLUGINS = ("roamcast.metrics", "ROAMCAST_METRIC_PLUGINS", "METRICS")

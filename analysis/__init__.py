"""Turn recorded runs into tables, metrics, figures and reports.

`analyse` and `load` return `Results`. They are imported on first use, because Spark's workers and most commands need
only a part of this package.
"""

from typing import TYPE_CHECKING

from roamcast.analysis.errors import AnalysisError

__all__ = ["AnalysisError", "Results", "analyse", "load"]

if TYPE_CHECKING:
    from roamcast.analysis.api import Results, analyse, load
else:

    def __getattr__(name):
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from roamcast.analysis import api

        return getattr(api, name)

"""Importing Mininet-WiFi without the libraries behind its plots, aircraft and mobility models.

Mininet-WiFi imports them all at once, which takes many seconds and fails if one is missing. Here each is imported on
first use. Like the driver, this file runs in Mininet-WiFi's Python, and needs only the standard library of Python 3.11.
"""

import importlib
import os
import pkgutil
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

DEFERRED = "FlightRadar24 PIL bitstring matplotlib mpl_toolkits numpy pkg_resources pylab requests six".split()


def _figure_exists(number: int) -> bool:
    pyplot = sys.modules.get("matplotlib.pyplot")
    return pyplot is not None and pyplot.fignum_exists(number)


def _resource_filename(package: str, name: str) -> str:
    return os.path.join(sys.modules[package].__path__[0], name)


# The few names that every network uses.
REPLACEMENTS = {
    "matplotlib.pyplot.fignum_exists": _figure_exists,
    "pkg_resources.resource_filename": _resource_filename,
    "six.string_types": (str,),
}


class _Proxy(ModuleType):
    """Stands for a deferred module, or for a function imported from one."""

    def __getattr__(self, attribute: str) -> Any:
        name = f"{self.__name__}.{attribute}"
        if attribute.startswith("__"):
            raise AttributeError(name)
        if name in REPLACEMENTS:
            return REPLACEMENTS[name]
        return _Proxy(name) if _IMPORTER in sys.meta_path else getattr(pkgutil.resolve_name(self.__name__), attribute)

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        if _IMPORTER in sys.meta_path:  # such as the choice of a plot style
            return None
        return pkgutil.resolve_name(self.__name__)(*arguments, **options)


class _ProxyImporter:
    """A finder and loader for the DEFERRED packages that are not loaded yet."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        if name in DEFERRED or isinstance(sys.modules.get(name.partition(".")[0]), _Proxy):
            return ModuleSpec(name, _IMPORTER, is_package=True)
        return None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _Proxy(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        pass


_IMPORTER: Any = _ProxyImporter()


def import_mininet_wifi() -> None:
    """Import `mn_wifi.net`. Later imports by other code get the real libraries. Raises ImportError."""
    from mininet import util

    if not hasattr(util, "fmtBps"):  # Debian and Ubuntu ship Mininet 2.3.0; only `net.iperf` calls this
        util.fmtBps = lambda rate, _=None: f"{float(rate) / 1e6:.1f} Mbits/sec"
    sys.modules.pop("mpl_toolkits", None)  # a .pth file may have created this namespace package
    sys.meta_path.insert(0, _IMPORTER)
    try:
        importlib.import_module("mn_wifi.net")
    finally:
        sys.meta_path.remove(_IMPORTER)
        for name in [name for name, module in sys.modules.items() if isinstance(module, _Proxy)]:
            del sys.modules[name]


if __name__ == "__main__":
    import_mininet_wifi()

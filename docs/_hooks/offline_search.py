"""A MkDocs hook that makes the search work from a folder, without a server or the internet.

Material searches in a web worker, whose script a browser refuses to load from a file. Material's offline plug-in gets
around that with a script from a content delivery network. This hook replaces that script with a local one, which
contains the worker's code and starts the worker from memory.
"""

import json
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig

SCRIPT = "search/local_worker.js"
TEMPLATE = """if (location.protocol === "file:") {
  const code = new Blob([%s], { type: "text/javascript" });
  window.Worker = class extends Worker {
    constructor() { super(URL.createObjectURL(code)); }
  };
}
"""


def on_config(config: MkDocsConfig) -> None:
    """Replace the offline plug-in's script. Hooks run after the plug-ins."""
    config.extra["polyfills"] = [SCRIPT]


def on_post_build(config: MkDocsConfig) -> None:
    """Write the local script."""
    site = Path(config.site_dir)
    [worker] = site.glob("assets/javascripts/workers/search.*.min.js")
    code = json.dumps(worker.read_text(encoding="utf-8"))
    (site / SCRIPT).write_text(TEMPLATE % code, encoding="utf-8")

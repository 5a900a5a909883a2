"""The hook that adds the compiled build to a wheel: `HATCH_BUILD_HOOKS_ENABLE=1 pip install .`"""

import subprocess
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CompiledBuildHook(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        subprocess.run([sys.executable, "-m", "roamcast.cli", "compile"], cwd=Path(self.root, "src"), check=True)
        if version != "editable":  # an editable install finds the build in the checkout
            build_data["force_include"]["build/compiled"] = "roamcast/_compiled"
            build_data.update(pure_python=False, infer_tag=True)

"""Reads the Vagrantfile."""

import re

from tests.support.checkout import ROOT

FILE = ROOT / "Vagrantfile"
TEXT = FILE.read_text()


def scripts() -> dict[str, str]:
    """Return the provisioning scripts by name, with the Vagrantfile's constants substituted."""
    constants = dict(re.findall(r'^([A-Z_]+) = "(.*)"\.freeze$', TEXT, re.MULTILINE))
    found = re.findall(
        r'config\.vm\.provision "([\w-]+)", [^\n]*<<~SHELL\n(.*?)^  SHELL$', TEXT, re.MULTILINE | re.DOTALL
    )
    return {name: re.sub(r"#\{(\w+)\}", lambda match: constants[match[1]], text) for name, text in found}

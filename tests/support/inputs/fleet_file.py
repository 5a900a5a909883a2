"""Fleet files: that of the field tutorial, with an optional edit, and a small one."""

from roamcast.extensions.deployment.fleet import config
from tests.support import pages
from tests.support.machines import testbed


def load(folder, old="", new=""):
    for name, text in pages.files(testbed.TUTORIAL):
        (folder / name).write_text(text.replace(old, new))
    return config.load(folder / "fleet.toml")


def small(folder, keys="", scenario=""):
    """Return a fleet of the devices 1 and 2 with a run of 20 s. `keys` and `scenario` are further lines of text."""
    (folder / "walk.toml").write_text(f"[run]\nduration = 20\n{scenario}")
    devices = 'devices = [{ id = 1, host = "one" }, { id = 2, host = "two" }]'
    (folder / "fleet.toml").write_text(f'scenario = "walk.toml"\n{devices}\n{keys}')
    return config.load(folder / "fleet.toml")

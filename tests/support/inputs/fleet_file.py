"""The field tutorial's fleet file, with an optional edit."""

from roamcast.field.fleet import config
from tests.support import pages
from tests.support.machines import testbed


def load(folder, old="", new=""):
    for name, text in pages.files(testbed.TUTORIAL):
        (folder / name).write_text(text.replace(old, new))
    return config.load(folder / "fleet.toml")

"""The `roamcast` command: one thin module per subcommand, with heavy imports deferred."""

import os

# Whether this is the part of Roamcast that a fleet installs on its devices, with only their commands.
IS_DEVICE_PACKAGE = not os.path.exists(f"{__path__[0]}/commands/run.py")

"""The `roamcast` command: one thin module per subcommand, with heavy imports deferred."""

import os

# Whether this is the part of Roamcast that field/fleet/device_package.py selects, with only a device's commands.
IS_DEVICE_PACKAGE = not os.path.exists(f"{__path__[0]}/commands/run.py")

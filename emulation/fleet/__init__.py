"""Runs a scenario on real devices, from one laptop, over SSH.

input           config, wheelhouse
sent to devices bundle, workload
commands        operations, status, download
transport       session, ssh
on the devices  device/
"""

from roamcast.errors import RoamcastError


class FleetError(RoamcastError):
    """An operation failed. The message is one line, with the reason and the fix."""

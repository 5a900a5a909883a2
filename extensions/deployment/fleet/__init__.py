"""Runs a scenario on real devices, from one laptop, over SSH.

input           config, wheelhouse, device_package
sent to devices bundle, units, workload
commands        operations, start_plan, status, download
transport       session, ssh; without cables, mesh and management/
on the devices  device/
"""

from roamcast.errors import RoamcastError


class FleetError(RoamcastError):
    """An operation failed. The message is one line, with the reason and the fix."""


class Unreachable(FleetError):
    """SSH has no connection to a device."""

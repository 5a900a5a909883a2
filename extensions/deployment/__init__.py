"""Roamcast on real devices, beyond a single node and its clients.

fleet/                  installs, starts and watches the nodes of many devices
collect, logs, clocks/  turn their logs into a run directory
hardware_in_the_loop/   real devices as hosts of an emulated run
mqtt/                   the bridge between a node and an MQTT broker
radio/                  puts a radio into its network, and keeps it there
systemd, unit           a node as a service
commands/               `fleet`, `mqtt` and `radio`
"""

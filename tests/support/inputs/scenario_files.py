"""Scenarios that are loaded from files."""

from roamcast import topologies


def load_with_files(folder, text, overrides=None, **files):
    """Write a scenario and the files beside it, such as `walk_csv` as walk.csv, and load the scenario."""
    for name, content in files.items():
        (folder / name.replace("_", ".")).write_text(content)
    (folder / "mine.toml").write_text(text)
    return topologies.load(folder / "mine.toml", overrides or {})


def cbr(k=0, source=0, destination=2, at=20.5, settings=("packetSize_ 512", "interval_ 0.25", "random_ 1")):
    """Return one connection of an ns-2 traffic file, as cbrgen.tcl writes it."""
    parameters = "".join(f"$cbr_({k}) set {setting}\n" for setting in settings)
    return f"""#
# {source} connecting to {destination} at time {at}
#
set udp_({k}) [new Agent/UDP]
$ns_ attach-agent $node_({source}) $udp_({k})
set null_({k}) [new Agent/Null]
$ns_ attach-agent $node_({destination}) $null_({k})
set cbr_({k}) [new Application/Traffic/CBR]
{parameters}$cbr_({k}) attach-agent $udp_({k})
$ns_ connect $udp_({k}) $null_({k})
$ns_ at {at} "$cbr_({k}) start"
"""

# Runs ns-2's AODV on a movement and a traffic file. The radio has ns-2's defaults, unless a COMMAND changes them.
#
#     ns aodv.tcl HOSTS WIDTH DEPTH SECONDS SEED MOVEMENT TRAFFIC TRACE [COMMAND ...]

set commands [lassign $argv hosts width depth seconds seed movement traffic trace_path]
foreach command $commands {
    eval $command
}
$defaultRNG seed $seed

set ns_ [new Simulator]
set trace [open $trace_path w]
$ns_ trace-all $trace
set area [new Topography]
$area load_flatgrid $width $depth
create-god $hosts

$ns_ node-config \
    -adhocRouting AODV \
    -llType LL \
    -macType Mac/802_11 \
    -ifqType Queue/DropTail/PriQueue \
    -ifqLen 50 \
    -antType Antenna/OmniAntenna \
    -propType Propagation/TwoRayGround \
    -phyType Phy/WirelessPhy \
    -channel [new Channel/WirelessChannel] \
    -topoInstance $area \
    -agentTrace ON \
    -routerTrace ON \
    -macTrace OFF \
    -movementTrace OFF

for {set host 0} {$host < $hosts} {incr host} {
    set node_($host) [$ns_ node]
    $node_($host) random-motion 0
}

source $movement
source $traffic

$ns_ at $seconds "$ns_ flush-trace; close $trace; $ns_ halt"
$ns_ run

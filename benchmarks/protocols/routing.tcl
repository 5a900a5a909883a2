# Runs ns-2's AODV, DSDV or DSR on a movement and a traffic file. The radio has ns-2's defaults, unless a COMMAND changes
# them.
#
#     ns routing.tcl PROTOCOL HOSTS WIDTH DEPTH SECONDS SEED MOVEMENT TRAFFIC TRACE [COMMAND ...]

set commands [lassign $argv protocol hosts width depth seconds seed movement traffic trace_path]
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

set queue Queue/DropTail/PriQueue
if {$protocol eq "DSR"} {
    # DSR takes packets back out of the queue, and crashes with any other type.
    set queue CMUPriQueue
}

$ns_ node-config \
    -adhocRouting $protocol \
    -llType LL \
    -macType Mac/802_11 \
    -ifqType $queue \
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

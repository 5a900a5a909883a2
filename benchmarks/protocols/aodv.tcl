# Runs ns-2's AODV on a movement and a traffic file, with the radio of bench_ns2.py.
#
#     ns aodv.tcl HOSTS WIDTH DEPTH SECONDS MOVEMENT TRAFFIC TRACE

lassign $argv hosts width depth seconds movement traffic trace_path

Mac/802_11 set dataRate_ 2Mb
Mac/802_11 set basicRate_ 1Mb
Mac/802_11 set RTSThreshold_ 3000 ;# above any frame, so there is no RTS
Phy/WirelessPhy set CSThresh_ [Phy/WirelessPhy set RXThresh_] ;# 250 m for both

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

#!/bin/bash
# Runs iperf among three hosts on a bridge that loses frames, and captures at each host. Call it in new namespaces for
# the network, the mounts and the processes. The arguments are the interface to capture, and the destination of iperf.
set -eu
interface=$1 destination=$2
mount -t tmpfs none /run
mkdir captures
ip link add bridge0 up type bridge mcast_snooping 0
number=0
for host in ann ben cy; do
    number=$((number + 1))
    ip netns add $host
    ip link add port-$host up master bridge0 type veth peer name eth0 netns $host
    ip -n $host address add 10.0.0.$number/24 dev eth0
    ip -n $host link set eth0 up
    ip -n $host route add 224.0.0.0/4 dev eth0
    ip netns exec $host dumpcap -q -i "$interface" -w captures/$host.pcapng 2>$host.log &
    captures="${captures:-} $!"
    until grep -qs '^File' $host.log; do sleep 0.05; done
done
# By its sequence number, ben misses every fourth datagram, and cy every eighth. The last one's is negative, and passes.
for loss in "ben 03" "cy 07"; do
    set -- $loss
    tc qdisc add dev port-$1 root handle 1: htb
    tc class add dev port-$1 parent 1: classid 1:1 htb rate 1mbit
    tc qdisc add dev port-$1 parent 1:1 pfifo limit 0
    tc filter add dev port-$1 parent 1: protocol ip u32 match ip dport 5001 0xffff \
        match u32 2 0x800000$2 at 28 flowid 1:1
done

receivers=ben group=
if [[ $destination == 239.* ]]; then receivers="ben cy" group="--bind $destination"; fi
for host in $receivers; do
    ip netns exec $host iperf --server --udp $group >$host.txt &
    until grep -qs 'buffer size' $host.txt; do sleep 0.05; done
done
until [[ -z $group ]] || [[ $(ip -n cy maddress) == *$destination* ]]; do sleep 0.05; done
sleep 0.5 # for the reports of the group's members
ip netns exec ann iperf --client "$destination" --udp --bandwidth 1M --len 500 --time 1 --no-udp-fin >ann.txt
for host in $receivers; do
    until grep -qs '%)' $host.txt; do sleep 0.05; done
done
sleep 1 # dumpcap gets its packets in batches
kill -INT $captures
wait $captures

# nodes: 2, max time: 30.000000, max x: 500.00, max y: 500.00
$n(3) set X_ 120.0
$n(3) set Y_ 240.0
$n(3) set Z_ 0.00
$n(4) set X_ 300.0
$n(4) set Y_ 90.0
$n(4) set Z_ 0.00
$ns at 2.00 " $n(3) setdest 420.0 240.0 15.0 "
$ns at 4.00 " $n(4) setdest 300.0 340.0 10.0 "

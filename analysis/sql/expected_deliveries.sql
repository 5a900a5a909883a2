-- The rows of `outcomes` that the delivery ratio counts: subscribers on other hosts that stayed up.
SELECT * FROM outcomes WHERE NOT local AND NOT node_down

-- Delivery and latency metrics per run, `dimension` (time, speed, distance or change) and `bin`, as in `plot --over`.
WITH pairs AS (
    SELECT pair.*, bins.*, runs.bound IS NOT NULL AS radio_known,
        round(CASE dimension  -- rounded, so that a value on an edge always falls into the upper bin
            WHEN 'time' THEN published
            WHEN 'speed' THEN speed
            WHEN 'distance' THEN distance
            WHEN 'change' THEN since_change
        END, 9) AS value
    FROM expected_deliveries AS pair JOIN runs ON pair.run_id = runs.run_id CROSS JOIN bins
)
SELECT
    run_id, dimension, bin, low,
    count(*) AS expected,
    count_if(in_time) AS delivered,
    count_if(in_time) / count(*) AS ratio,
    if(radio_known, count(bound) / count(*), NULL) AS bound,
    try_divide(count_if(in_time), count(bound)) AS ratio_to_bound,
    count_if(in_time AND recovered) AS recovered_in_time,
    percentile(latency, 0.5) AS latency_median,
    percentile(latency, 0.95) AS latency_p95,
    percentile(latency, 0.99) AS latency_p99,
    avg(if(in_time, hops, NULL)) AS hops_mean
FROM pairs
WHERE (value >= low AND value < high OR value IS NULL AND low IS NULL) AND (radio_known OR dimension != 'distance')
GROUP BY run_id, dimension, bin, low, radio_known

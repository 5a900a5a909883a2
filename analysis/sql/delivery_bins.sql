-- Delivery and latency metrics per run, `dimension` (time, speed, distance or change) and `bin`, as in `plot --over`. Only time has `goodput`.
-- expected: the number of expected pairs in the bin
-- delivered: those that were delivered in time
-- bound: [0 to 1] the share of the pairs that a radio path could have served in time; null if radio links are unknown
-- dimension: the quantity that is divided into bins
-- bin: the bin's label
-- low: [as the dimension] the bin's lower edge; null for the bin of unknown values
WITH deliveries AS (
    SELECT *, lag(latency) IGNORE NULLS OVER (
        PARTITION BY run_id, source, node, client ORDER BY published, latency
    ) AS previous
    FROM expected_deliveries
),
pairs AS (
    SELECT pair.*, bins.*, runs.bound IS NOT NULL AS radio_known,
        round(CASE dimension  -- rounded, so that a value on an edge always falls into the upper bin
            WHEN 'time' THEN published
            WHEN 'speed' THEN speed
            WHEN 'distance' THEN distance
            WHEN 'change' THEN since_change
        END, 9) AS value
    FROM deliveries AS pair JOIN runs ON pair.run_id = runs.run_id CROSS JOIN bins
),
binned AS (
    SELECT
        run_id, dimension, bin, low,
        count(*) AS expected,
        count_if(in_time) AS delivered,
        count_if(in_time) / count(*) AS ratio,
        if(radio_known, count(bound) / count(*), NULL) AS bound,
        try_divide(count_if(in_time), count(bound)) AS ratio_to_bound,
        count_if(in_time AND recovered) AS recovered_in_time,
        avg(latency) AS latency_mean,
        percentile(latency, 0.5) AS latency_median,
        percentile(latency, 0.95) AS latency_p95,
        percentile(latency, 0.99) AS latency_p99,
        avg(abs(latency - previous)) AS jitter,
        avg(if(in_time, hops, NULL)) AS hops_mean
    FROM pairs
    WHERE (value >= low AND value < high OR value IS NULL AND low IS NULL) AND (radio_known OR dimension != 'distance')
    GROUP BY run_id, dimension, bin, low, radio_known
),
periods AS (  -- all time bins of each run's window, because one without a delivery has a goodput of 0
    SELECT run_id, dimension, bin, low, greatest(low, window_start, grace) AS start, least(high, window_end) AS stop
    FROM measurement CROSS JOIN bins
    WHERE dimension = 'time'
),
goodputs AS (  -- like the run's goodput, this includes the deliveries to hosts that went down
    SELECT period.run_id, dimension, bin, low, 8 * coalesce(sum(payload), 0) / (stop - start) AS goodput
    FROM periods AS period LEFT JOIN outcomes AS pair
        ON pair.run_id = period.run_id AND in_time AND NOT local
        AND round(published, 9) >= low AND round(published, 9) < stop
    WHERE stop > start
    GROUP BY period.run_id, dimension, bin, low, start, stop
)
SELECT * FROM binned FULL JOIN goodputs USING (run_id, dimension, bin, low)

-- From `expected_pairs`: the mean, percentiles and `jitter` of each run's end-to-end delay (s), over deliveries in time.
WITH deliveries AS (
    SELECT
        run_id, latency,
        lag(latency) OVER (PARTITION BY run_id, source, node, client ORDER BY published, latency) AS previous
    FROM expected_pairs
    WHERE in_time AND NOT local AND NOT node_down
)
SELECT
    run_id,
    avg(latency) AS latency_mean,
    percentile(latency, 0.5) AS latency_median,
    percentile(latency, 0.95) AS latency_p95,
    percentile(latency, 0.99) AS latency_p99,
    avg(abs(latency - previous)) AS jitter
FROM measurement LEFT JOIN deliveries USING (run_id)
GROUP BY run_id

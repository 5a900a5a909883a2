-- Delivery aligned on each failure: one row per time that a host went down, `role` and `second`, if it has any pair.
-- failed_host: the host that went down
-- failed: [s] when it went down
-- cause: why it went down, as in `uptime`
-- downtime: [s] how long it stayed down; null if it did not return
-- role: what that host was to the pairs: their `publisher`, their `subscriber`, or `other`, such as a relay
-- second: [s] the time from the failure to the publications, rounded down; from -10 to 59
-- expected: the number of pairs whose subscriber's host stayed up
-- delivered: those that were delivered in time
-- expected_all: the number of pairs, also at hosts that were down
-- delivered_all: those of them that were delivered in time
-- bound: [0 to 1] the share of the expected pairs that a radio path could have served in time; null if radio links are unknown
WITH failures AS (
    SELECT run_id, node AS failed_host, down AS failed, cause, round(back - down, 6) AS downtime
    FROM (SELECT *, lead(up) OVER (PARTITION BY run_id, node ORDER BY up) AS back FROM uptime)
    WHERE cause IS NOT NULL
),
nearby AS (  -- a join by equal periods of 10 s, because one by a range would compare every failure with every pair
    SELECT *, explode(sequence(floor(failed / 10) - 1, floor(failed / 10) + 6)) AS period FROM failures
),
pairs AS (
    SELECT run_id, source, node, published, node_down, in_time, bound, latency, floor(published / 10) AS period
    FROM outcomes
    WHERE NOT local AND NOT coalesce(detail, '') LIKE '%lost the record in a power cut'  -- as in `ratio_all`
),
totals AS (
    SELECT
        run_id, failed_host, failed, cause, downtime,
        CASE failed_host WHEN source THEN 'publisher' WHEN node THEN 'subscriber' ELSE 'other' END AS role,
        floor(round(published - failed, 6)) AS second,
        count_if(NOT node_down) AS expected,
        count_if(NOT node_down AND in_time) AS delivered,
        count_if(NOT node_down AND bound IS NOT NULL) AS reachable,
        count(*) AS expected_all,
        count_if(in_time) AS delivered_all,
        avg(latency) FILTER (WHERE NOT node_down) AS latency_mean
    FROM nearby JOIN pairs USING (run_id, period)
    GROUP BY ALL
)
SELECT
    run_id, failed_host, failed, cause, downtime, role, second,
    expected, delivered, try_divide(delivered, expected) AS ratio,
    if(radio_known, try_divide(reachable, expected), NULL) AS bound,
    expected_all, delivered_all, delivered_all / expected_all AS ratio_all,
    latency_mean
FROM totals
JOIN (SELECT run_id, bound IS NOT NULL AS radio_known FROM runs WHERE ratio_all IS NOT NULL) USING (run_id)
WHERE second BETWEEN -10 AND 59

-- One row per run and `reason`, including zeros: the pairs `lost`, and their `share` of the expected pairs.
-- reason: why the pairs were lost
-- lost: the number of expected pairs lost for this reason
-- share: [0 to 1] their share of the expected pairs
WITH losses AS (
    SELECT run_id, reason, count(*) AS lost FROM expected_deliveries WHERE NOT in_time GROUP BY ALL
)
SELECT run_id, reason, coalesce(lost, 0) AS lost, try_divide(coalesce(lost, 0), expected) AS share
FROM runs
CROSS JOIN (SELECT DISTINCT reason FROM losses)  -- without the zeros, a mean over runs would be too high
LEFT JOIN losses USING (run_id, reason)

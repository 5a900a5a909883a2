-- From `expected_pairs`: the metrics `expected`, `delivered`, `ratio` and `ratio_all` of each run.
SELECT
    run_id,
    count_if(NOT node_down) AS expected,
    count_if(NOT node_down AND in_time) AS delivered,
    avg(int(in_time)) FILTER (WHERE NOT node_down) AS ratio,
    avg(int(in_time)) AS ratio_all
FROM measurement LEFT JOIN (
    SELECT * FROM expected_pairs
    LEFT ANTI JOIN (SELECT run_id FROM runs WHERE world = 'imported' AND expected IS NULL) USING (run_id)  -- no subscribers
    WHERE NOT local
) USING (run_id)
GROUP BY run_id

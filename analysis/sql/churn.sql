-- From the records: the metrics `host_churn`, `link_churn` (both per minute of uptime) and `availability` of each run.
WITH changes AS (
    SELECT run_id, `from` AS tail, `to` AS head, t, line, true AS opens FROM radio_up
    UNION ALL SELECT run_id, `from`, `to`, t, line, false FROM radio_down
),
in_range AS (
    SELECT *, min(if(opens, NULL, t)) OVER (PARTITION BY run_id, tail, head ORDER BY t DESC, line DESC) AS closed
    FROM changes
),
links AS (  -- in one direction, while the sender is up
    SELECT run_id, tail, head, greatest(t, up) AS up, least(closed, down) AS down
    FROM in_range JOIN incarnations USING (run_id)
    WHERE opens AND node = tail AND greatest(t, up) < least(closed, down)
),
contact_ends AS (  -- a contact needs both directions; each of its hosts gets a row
    SELECT DISTINCT a.run_id, a.tail, a.head, least(a.down, b.down) AS down
    FROM links AS a JOIN links AS b ON a.run_id = b.run_id AND a.tail = b.head AND a.head = b.tail
    WHERE a.up < b.down AND b.up < a.down
),
link_totals AS (
    SELECT run_id, count_if(window_start < down AND down < window_end) AS links_lost
    FROM contact_ends JOIN measurement USING (run_id)
    GROUP BY run_id
),
host_totals AS (
    SELECT
        run_id, window_end - window_start AS seconds,
        count_if(window_start < down AND down < window_end) AS departures,
        sum(greatest(least(down, window_end) - greatest(up, window_start), 0)) AS seconds_up
    FROM incarnations JOIN measurement USING (run_id)
    LEFT ANTI JOIN (SELECT run_id FROM runs WHERE world = 'imported' AND availability IS NULL) USING (run_id)
    GROUP BY ALL
),
absences AS (
    SELECT run_id, sum(greatest(least(t + seconds, window_end) - greatest(t, window_start), 0)) AS seconds_absent
    FROM host_absent JOIN measurement USING (run_id)
    GROUP BY run_id
)
SELECT
    run_id,
    try_divide(60 * departures, seconds_up) AS host_churn,
    try_divide(60 * links_lost, seconds_up) AS link_churn,
    try_divide(seconds_up, greatest(seconds_up, hosts * seconds - coalesce(seconds_absent, 0))) AS availability
FROM (SELECT run_id, hosts FROM runs)
LEFT JOIN host_totals USING (run_id) LEFT JOIN link_totals USING (run_id) LEFT JOIN absences USING (run_id)

-- From the records: each subscription, made at `since`, known to its node until `known_until`, and wanted until `wanted_until` (s).
-- node: the subscriber's host
-- since: [s] when the client subscribed
-- known_until: [s] when it unsubscribed, or its node went down
-- wanted_until: [s] when it unsubscribed, or its host left or went down once more; infinite if neither happened
WITH stops AS (
    SELECT run_id, host AS node, t FROM host_down UNION ALL SELECT run_id, node, t FROM node_stopped
),
changes AS (
    SELECT run_id, node, client, hash, t, line, true AS subscribes FROM subscribed
    UNION ALL  -- a stopping node also writes `unsubscribed`, although its clients still want their events
    SELECT run_id, node, client, hash, t, line, false FROM unsubscribed ANTI JOIN stops USING (run_id, node, t)
),
requests AS (
    SELECT *,
        min(if(subscribes, NULL, t)) OVER (PARTITION BY run_id, node, client, hash ORDER BY t DESC, line DESC) AS withdrawn
    FROM changes
),
hosts AS (
    SELECT *, lead(down) OVER (PARTITION BY run_id, node ORDER BY up, epoch) AS next_down FROM incarnations
),
departures AS (  -- for good, such as a car that drove off the map
    SELECT run_id, host AS node, t AS departed FROM host_left
)
SELECT
    run_id, node, client, hash, t AS since,
    least(withdrawn, down) AS known_until,
    least(withdrawn, departed, next_down, double('inf')) AS wanted_until  -- unless the next incarnation renews it
FROM requests JOIN hosts USING (run_id, node) LEFT JOIN departures USING (run_id, node)
WHERE subscribes AND t BETWEEN up AND down

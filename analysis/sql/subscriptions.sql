-- From the records: each subscription, made at `since`, known to its node until `known_until`, and wanted until `wanted_until` (s).
-- node: the subscriber's host
-- since: [s] when the client subscribed
-- wanted_since: [s] the same, or for a host that began down, when the workload asked for it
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
),
workloads AS (  -- through JSON, because a scenario need not have these keys
    SELECT run_id, from_json(to_json(struct(*)), 'workload_start DOUBLE, workload_subscribe STRING') AS keys
    FROM run_settings LEFT SEMI JOIN (SELECT run_id FROM runs WHERE world != 'field') USING (run_id)
),
late_hosts AS (
    SELECT run_id, node, started, keys.workload_start,
        from_json(keys.workload_subscribe, 'ARRAY<STRUCT<hosts: ARRAY<BIGINT>, at: DOUBLE, `on`: STRING>>') AS subscribes
    FROM (SELECT run_id, host AS node, min(t) AS started FROM host_up GROUP BY ALL) JOIN workloads USING (run_id)
    WHERE started > 1
),
demands AS (  -- a subscription that comes and goes is known only from the start on
    SELECT run_id, node, started, coalesce(workload_start, 0) AS t FROM late_hosts
    UNION ALL
    SELECT run_id, node, started, if(one.`on` IS NULL, one.at, started)
    FROM late_hosts LATERAL VIEW explode(subscribes) AS one WHERE coalesce(array_contains(one.hosts, node), true)
    UNION ALL
    SELECT run_id, node, started, t + seconds
    FROM late_hosts JOIN (SELECT run_id, host AS node, t, seconds FROM host_absent) USING (run_id, node)
),
early AS (
    SELECT run_id, node, started, max(if(t <= started + 1, t, 0)) AS asked FROM demands GROUP BY ALL
)
SELECT
    run_id, node, client, hash, t AS since,
    if(t <= started + 1, least(t, asked), t) AS wanted_since,
    least(withdrawn, down) AS known_until,
    least(withdrawn, departed, next_down, double('inf')) AS wanted_until  -- unless the next incarnation renews it
FROM requests JOIN hosts USING (run_id, node) LEFT JOIN departures USING (run_id, node) LEFT JOIN early USING (run_id, node)
WHERE subscribes AND t BETWEEN up AND down

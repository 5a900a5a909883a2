-- From the records: when each node was `up` and went `down` (s). The end is infinite if none was recorded.
-- A field node that lost power ends with its last record, and a device without records has no row.
-- node: the host
-- epoch: the number of the node's start, counted from 1
-- up: [s] when the node started
-- down: [s] when it stopped; infinite if no end was recorded
WITH world AS (
    SELECT run_id, host, line, epoch, t AS up, NULL AS down FROM host_up
    UNION ALL SELECT run_id, host, line, NULL, NULL, t FROM host_down
),
field_runs AS (
    SELECT run_id FROM runs WHERE world = 'field'
),
changes AS (  -- only the world knows of crashes, and a field run has no world
    SELECT run_id, host AS node, last(epoch) IGNORE NULLS OVER (PARTITION BY run_id, host ORDER BY line) AS epoch, up, down
    FROM world LEFT ANTI JOIN field_runs USING (run_id)
    UNION ALL SELECT run_id, node, epoch, t, NULL FROM node_started
    UNION ALL SELECT run_id, node, epoch, NULL, t FROM node_stopped
    UNION ALL SELECT run_id, node, epoch, NULL, down
    FROM node_started LEFT SEMI JOIN field_runs USING (run_id) JOIN uptime USING (run_id, node) WHERE up = t
),
recorded AS (
    SELECT run_id, node, epoch, min(up) AS up, max(down) AS down FROM changes GROUP BY ALL
)
SELECT
    run_id, node, epoch, up,
    least(down, lead(up) OVER (PARTITION BY run_id, node ORDER BY up, epoch), double('inf')) AS down
FROM recorded
WHERE up IS NOT NULL

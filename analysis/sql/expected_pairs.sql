-- From the records: one row per event and expected client, as in `outcomes`. Events for an area or with a hop limit, and later subscribers of retained values, are left out.
-- node: the subscriber's host
-- client: the subscriber's client name on that host
-- source: the publisher's host
-- published: [s] when the event was published
-- local: the client is on the publisher's host
-- node_down: the subscriber's host was not up throughout
-- delivered: [s] time of the first delivery, even a late one; null: never
-- in_time: delivered by the deadline
-- latency: [s] `delivered - published` for deliveries in time
WITH events AS (
    SELECT
        run_id, event, node AS source, t AS published, attributes,
        round(t - grace, 9) AS start,  -- rounded, because 10.6 - 0.3 < 10.3
        round(least(t + least(deadline, lifetime), run_end), 9) AS due
    FROM published JOIN measurement USING (run_id)
    WHERE t BETWEEN window_start AND window_end AND NOT exists(attributes, a -> a.name IN ('@area', '@radius', '@max_hops'))
),
filters AS (
    SELECT DISTINCT run_id, hash, constraints FROM subscribed
),
candidates AS (
    SELECT
        run_id, event, node, client, source, published, start, due,
        sort_array(collect_list(struct(since, wanted_since, known_until, wanted_until))) AS spans
    FROM events JOIN filters USING (run_id) JOIN subscriptions USING (run_id, hash)
    WHERE filter_matches(constraints, attributes) AND wanted_since <= due AND wanted_until >= start
    GROUP BY ALL
),
pairs AS (
    SELECT pair.*, host.up IS NULL AS node_down
    FROM candidates AS pair LEFT JOIN incarnations AS host
        ON host.run_id = pair.run_id AND host.node = pair.node AND host.up <= start AND due <= host.down
),
arrivals AS (
    SELECT run_id, event, node, client, min(t) AS delivered FROM delivered GROUP BY ALL
)
SELECT
    run_id, event, node, client, source, published, node = source AS local, node_down, delivered,
    coalesce(delivered <= due, false) AS in_time,
    if(delivered <= due, delivered - published, NULL) AS latency
FROM pairs LEFT JOIN arrivals USING (run_id, event, node, client)
-- Together, the client's matching subscriptions leave no gap between `start` and `due`.
WHERE due <= aggregate(spans, start, (covered, span) ->
    if(if(node_down, span.wanted_since, span.since) <= covered,
        greatest(covered, if(node_down, span.wanted_until, span.known_until)), covered))

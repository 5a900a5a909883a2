-- One row per run and message `type`, with its `family`: `messages_per_delivery` and `bytes_per_delivery`.
-- messages_per_delivery: messages of this type per delivery to another host than the publisher's
-- bytes_per_delivery: [B] their size per such delivery
SELECT
    run_id, type, family,
    try_divide(sent.messages, runs.deliveries) AS messages_per_delivery,
    try_divide(sent.bytes, runs.deliveries) AS bytes_per_delivery
FROM messages AS sent JOIN runs USING (run_id)

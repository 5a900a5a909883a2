-- One row per run, with the settings (s) that decide which events count in `expected_pairs`.
-- window_start, window_end: [s] an edge of the measured window
-- grace: [s] how long before a publication a subscription must exist
-- deadline: [s] how long a delivery may take
SELECT
    run_id,
    run_window[0] AS window_start,
    run_window[1] AS window_end,
    run_grace AS grace,
    run_deadline AS deadline,
    run_duration AS run_end
FROM runs

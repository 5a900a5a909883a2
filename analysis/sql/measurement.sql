-- One row per run, with the settings (s) that decide which events count in `expected_pairs`.
SELECT
    run_id,
    run_window[0] AS window_start,
    run_window[1] AS window_end,
    run_grace AS grace,
    run_deadline AS deadline,
    run_duration AS run_end
FROM runs

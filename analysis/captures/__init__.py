"""Packet captures as tables.

- Decoding, without Spark: `files` finds captures, and `scan` divides them among tasks; `pcap` and `pcapng` read
  packets; `headers`, `airtime` and `datagrams` decode them; `decode` builds the table `frames`,
  and `signal` the table `signals`.
- The messages of an emulated run, for diagrams and traces: `sent` finds datagrams, and `messages` unwraps them.
- Aggregation: `reduction` is the kernel per bucket of frames, and `links` that per sender. `spark.capture_tables`
  defines DataFrames over their rows, `spark.capture_jobs` runs them, and `store` keeps the frames as Parquet.
- Results: `summary` holds the collected tables, `checks` derives warnings, and `text` formats both
  for `spark.capture_commands`.
"""

"""Packet captures as tables.

- Decoding, without Spark: `files` finds captures, and `scan` divides them among tasks; `pcap` and `pcapng` read
  packets; `headers`, `airtime` and `datagrams` decode them; `decode` builds the table `frames`,
  and `signal` the table `signals`.
- The messages of an emulated run, for diagrams and traces: `sent` finds datagrams, and `messages` unwraps them.
- Aggregation: `stages` lists the steps, which `spark.capture_jobs` runs. `reduction` is the kernel per bucket of
  frames, and `links` that per sender; `events`, `disagreements` and `totals` build the tables. `store` keeps frames.
- Results: `summary` holds the collected tables, `checks` derives warnings, and `text` formats both
  for `spark.capture_commands`.
"""

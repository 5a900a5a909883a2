"""The files in which a node records its work: the record log for the analysis, and the journal for replays."""

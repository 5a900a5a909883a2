"""Run directories, record parsing and the warehouse."""

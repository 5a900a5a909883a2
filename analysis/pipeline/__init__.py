"""The stages of a run's analysis, from its files or from records in memory."""

"""Spark sessions, the scheduling of the pipeline's stages as tasks, and the DataFrames over captures."""

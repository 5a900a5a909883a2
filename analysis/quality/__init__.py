"""Data quality checks and their warnings."""

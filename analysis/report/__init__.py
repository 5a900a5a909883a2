"""Reports, figures and printed tables."""

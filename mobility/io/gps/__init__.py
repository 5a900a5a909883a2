"""Formats of GPS receivers and of the data sets recorded with them."""

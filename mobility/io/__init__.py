"""Trace formats, one module or package each, and what they share. `registry` lists them."""

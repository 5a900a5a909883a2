"""The measurements behind the pages on the papers' evaluations."""

"""Series of runs: a user's studies, and the reproduction of the papers."""

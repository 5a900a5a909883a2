"""Which filters a broker announces on each link, and in which order."""

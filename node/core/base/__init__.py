"""The definitions that all protocols share: their base class and interfaces, limits, event cache and commits."""

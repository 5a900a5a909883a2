"""Checks across keys that refuse a scenario. Warnings are in `lint`."""

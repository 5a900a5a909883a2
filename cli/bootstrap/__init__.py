"""The launcher's first-time set-up. Standard library only."""

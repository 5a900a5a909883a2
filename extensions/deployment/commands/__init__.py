"""The subcommands of this extension; see cli/main.py."""

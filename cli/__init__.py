"""The `roamcast` command: one thin module per subcommand, with heavy imports deferred."""

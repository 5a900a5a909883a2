"""SQL views over the warehouse."""

"""Self-stabilizing routing strategies (jaeger-self-managing-thesis)."""

"""What is measured: the facts, the metrics, the loss reasons and shared phrases."""

"""The measurements of one run. `definitions` names the metrics, and `comparison` compares them between runs."""

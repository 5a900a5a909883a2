"""Expected deliveries, their outcomes, loss causes and safety."""

"""The inputs that a scenario names beside its movement: churn, link tables and recorded traffic."""

"""A scenario's subscriptions and publications, drawn from the seed and carried out at each host."""

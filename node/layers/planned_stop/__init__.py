"""The planned stop of a broker. steps.py has the order, in which the other modules move its links and sessions away."""

"""The figures and claims of each evaluation, one package each."""

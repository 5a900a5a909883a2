"""The measurements and the text of docs/results/which-protocol.md."""

"""The self-stabilizing colored tree."""

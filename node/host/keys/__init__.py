"""The files of a host's group keys, signing key and roster."""

"""Everything that an earlier format of stored data needs. No other package asks for a format's version.

`formats.py` has the current numbers. Each other module brings one kind of stored data up to date as it is read.
"""

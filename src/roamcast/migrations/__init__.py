"""Everything that an earlier format of stored data needs. No other package asks for a format's version.

Each module has the current version of one kind of stored data, and brings earlier ones up to date as they are read.
"""

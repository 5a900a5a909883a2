"""Sequence diagrams of the repairs and handoffs that happened in a run.

`replacements` finds them in the records, `notes` adds what the hosts recorded about each, and `affected` the events
that each delayed or lost. `messages` reads the control messages from the captures, and `attribution` selects those of
one repair or handoff. `diagram` combines them all, for the report and for the terminal (`report.sequence_text`).
`tables` reduces each to a row of the table `repairs` or `handoffs`.
"""

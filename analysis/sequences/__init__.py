"""What the protocols did about the disruptions of a run, and the sequence diagrams of that.

`replacements` finds the repairs, handoffs and other steps in the records, and `notes` adds what the hosts recorded
about each. `attribution` selects the captured messages of one step, and `activities` holds both. `diagram` combines
the steps of a disruption, for the report and for the terminal (`report.sequence_text`). `tables` writes the tables
`repairs` and `handoffs`, and the traffic of `disruptions`.
"""

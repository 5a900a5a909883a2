"""The papers' mechanisms besides repair, reconciliation and handoff (docs/reference/papers.md).

routing/                    other strategies: advertisements, location tables, hierarchies, and two mesh strategies
gossip/                     epidemic recovery of lost events
stabilizing/                self-stabilizing routing tables
colored_tree/, fixed_tree/  a self-stabilizing tree, and one for a routed network
exchange/                   the planned exchange of a working link, also before a break or a planned stop
optimize/                   the search for a cheaper tree
experiments/, commands/     the papers' evaluations, and `roamcast reproduce`
layers, checks              what a broker and the validation of its settings take from here
"""

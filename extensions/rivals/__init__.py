"""Other protocols and systems, against which a scenario can be compared.

protocols/               AODV, OLSR and ODMRP; they use only the interface for plug-ins, so each is an example to copy
flooding, mpr_flooding   four kinds of flooding
adapters/                MQTT and Zenoh, which run the workload in place of the node
"""

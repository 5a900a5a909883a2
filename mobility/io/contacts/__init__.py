"""Contact traces, which say when hosts are in range of each other but not where they are."""

from roamcast.mobility.io.contacts.events import CONN, DTNSIM2
from roamcast.mobility.io.contacts.graph import GRAPH
from roamcast.mobility.io.contacts.intervals import HAGGLE, LINKDUMP, PLAIN
from roamcast.mobility.io.contacts.ion import ION
from roamcast.mobility.io.contacts.sociopatterns import SOCIOPATTERNS

FORMATS = (PLAIN, HAGGLE, SOCIOPATTERNS, CONN, DTNSIM2, LINKDUMP, ION, GRAPH)

"""Contact traces, which say when hosts are in range of each other but not where they are."""

from mobility.formats.contacts.events import CONN, DTNSIM2
from mobility.formats.contacts.intervals import HAGGLE, LINKDUMP, PLAIN
from mobility.formats.contacts.sociopatterns import SOCIOPATTERNS

FORMATS = (PLAIN, HAGGLE, SOCIOPATTERNS, CONN, DTNSIM2, LINKDUMP)

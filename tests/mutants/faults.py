"""Mutants of fault injection and of the analysis of healing."""

from __future__ import annotations

from tests.mutants import listed

_BY_FILE = {
    "emulation/corruption": [
        ("every host is hit", "fault.hosts is None or host in fault.hosts", "True"),
        ("the chance is ignored", " and draws.random() < fault.chance", ""),
        ("a restart has no old state", "number, saved=saved", "number"),
    ],
    "node/faults": [
        ("messages are corrupted forever", " if self._env.now() < fault[0]", ""),
        ("events are corrupted too", "if control and damage.hits()", "if damage.hits()"),
        ("an injection looks like an ordinary change", "injected=True", "injected=False"),
        ("advertisement tables are not recorded", "self._routing.advertisement_snapshot()", "{}"),
    ],
    "node/roaming/sessions": [
        ("a session's new filter is not recorded", "self._watcher(session.hop, subscription, True)", "pass"),
        ("a session's withdrawal is not recorded", "self._watcher(session.hop, subscription, False)", "pass"),
    ],
    "node/local_clients": [("an advertisement never ends", "self._observer(PUBLISHERS, advertisement, False)", "pass")],
    "analysis/routing": [
        ("subscriptions go down a hierarchy", "self.parents.get(i) == j", "self.parents.get(j) == i"),
        ("subscriptions need no advertisement", "wanted & offered", "wanted"),
        ("advertisements pull nothing", "wanted & offered", "0"),
        ("filters return over their link", "onward.link != place.link and ", ""),
    ],
    "analysis/flaws": [
        ("missing entries go unnoticed", "right.needed & ~held", "0"),
        ("extra entries go unnoticed", "held & ~right.allowed", "0"),
        ("ordinary changes are blamed", "0 if injected else excused", "0"),
        ("messages in transit are blamed", "at - when <= IN_TRANSIT", "False"),
        ("an ordinary change excuses all later flaws", "at - when <= IN_TRANSIT", "True"),
        ("advertisements outlive their broker", "self.count(self.routing.sources, source, -1)", "pass"),
    ],
    "analysis/healing": [
        ("no bound is ever exceeded", "HEALED if right <= due else LATE", "HEALED"),
        ("a short run counts as never healed", "UNJUDGED if early", "NEVER if early"),
        ("devices count as brokers", " - set(run.roaming)", ""),
        ("missing tables go unnoticed", " or _incomplete(run, found, spans, brokers)", ""),
        ("deliveries heal at the first loss", "max((at for at in spoiled", "min((at for at in spoiled"),
    ],
    "analysis/losses": [
        ("a device's entries are not searched", 'client=f"@{hop.far}"', "hop.link"),
        ("a broker's corrupt entry counts as a handoff", "(MOVED, WITHHELD)", "(MOVED,)"),
    ],
}

MUTANTS = listed(_BY_FILE, folder="")

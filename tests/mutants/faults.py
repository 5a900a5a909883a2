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
    "analysis/stabilization/routing": [
        ("subscriptions go down a hierarchy", "self.parents.get(i) == j", "self.parents.get(j) == i"),
        ("subscriptions need no advertisement", "wanted & offered", "wanted"),
        ("advertisements pull nothing", "wanted & offered", "0"),
        ("filters return over their link", "onward.link != hop.link and ", ""),
    ],
    "analysis/stabilization/table_audit": [
        ("missing entries go unnoticed", "expected.needed & ~actual", "0"),
        ("extra entries go unnoticed", "actual & ~expected.allowed", "0"),
        ("ordinary changes are blamed", "0 if injected else excused", "0"),
        ("messages in transit are blamed", "at - when <= IN_TRANSIT", "False"),
        ("an ordinary change excuses all later flaws", "at - when <= IN_TRANSIT", "True"),
        ("advertisements outlive their broker", "self.count(self.routing.sources, source, -1)", "pass"),
    ],
    "analysis/stabilization/recovery_time": [
        ("no bound is ever exceeded", "HEALED if correct_at <= due else LATE", "HEALED"),
        ("a short run counts as never healed", "INCONCLUSIVE if early", "NEVER if early"),
        ("devices count as brokers", " - set(run.roaming)", ""),
        ("missing tables go unnoticed", " or _incomplete(run, records, intervals, brokers)", ""),
        ("deliveries heal at the first loss", "max((at for at in error_times", "min((at for at in error_times"),
    ],
    "analysis/delivery/loss_causes": [
        ("a device's entries are not searched", 'client=f"@{hop.far}"', "hop.link"),
        ("a broker's corrupt entry counts as a handoff", "(CLIENT_MOVED, BROKER_KEPT)", "(CLIENT_MOVED,)"),
    ],
}

MUTANTS = listed(_BY_FILE, folder="")

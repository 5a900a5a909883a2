"""Sums up in one line why a real-time run is not valid. The manifest and the report keep all reasons."""

from collections.abc import Sequence

# A reason that names a limit of this table says that the machine did not keep up.
LIMITS = "run.fidelity."
LOST_RECORDS = "run.fidelity.records_lost"
# Reasons with these words can follow from an overload, so they are no cause of one.
SYMPTOMS = ("the node fell behind", "did not leave its interface", "still ran at the end")


def explain(reasons: Sequence[str], has_real_devices: bool = False) -> str:
    """Return the main cause among a manifest's `invalid_because`, and the remedy. `reasons` must not be empty."""
    complete = [reason for reason in reasons if not reason.startswith("and ")] or reasons  # not "and 3 more ..."
    exceeded = [reason for reason in complete if LIMITS in reason]
    incidents = [reason for reason in complete if LIMITS not in reason]
    if exceeded:
        incidents = [reason for reason in incidents if not any(symptom in reason for symptom in SYMPTOMS)]
    if incidents:
        return f"{incidents[0]}; remove that cause, and repeat the run"
    if LOST_RECORDS in exceeded[0]:
        return f"{exceeded[0]}; free some disk space, and repeat the run"
    remedy = "on an idle machine, or with fewer hosts"
    if not has_real_devices:
        remedy = f"with `roamcast run --virtual-time`, {remedy}"
    return f"the machine fell behind ({exceeded[0]}); repeat the run {remedy}"

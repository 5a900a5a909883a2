"""The records of a link whose quality changes."""

from roamcast.emulation.radio.link_records import LinkRecords


def test_a_link_that_returns_is_recorded_as_weak_again_and_earlier_sets_stay_as_they_were():
    records, sets = [], []
    links = LinkRecords(3, lambda kind, **link: records.append((kind.removeprefix("radio_"), link["from"], link["to"])))
    for probability in (0.3, 0.2, 0.0, 0.3, 0.9, 0.05, 0.9):
        links.update(2, 1, probability)
        sets.append(links.up[2])
    assert records == [(kind, 2, 1) for kind in ("up", "weak", "down", "up", "weak", "strong", "down", "up")]
    assert sets == [{1}, {1}, set(), {1}, {1}, set(), {1}]

"""Every column and every row is accounted for: a table gives its true schedule, or a refusal that names the column."""

import math
import re
from collections import Counter
from random import Random

import pytest

from roamcast.topologies.scenario import loader
from roamcast.topologies.scenario.errors import ScenarioError
from tests.support.inputs import written_tables
from tests.support.inputs.written_tables import DURATION, NAMES, POLL

TABLES = 25  # for each seed and kind
MIN_WITHOUT_KEY = 0.9  # share of the tables with one meaning


def load(path, **tables):
    placed = {"hosts": {"names": NAMES}, "mobility": {"area": [9, 9]}} if "mobility" not in tables else {}
    return loader.build({"run": {"duration": DURATION}, **placed, **tables}, path)


def read_churn(path, start, keys):
    own_start = {"start": f"{start // 3600}:00:00" if start < 86400 else start} if start else {}
    down = load(path, churn={"trace": path.name, **own_start, **keys}).downtime()
    return {host: [(since, min(until, DURATION)) for since, until in own] for host, own in down.items()}


def read_links(path, start, keys):
    rows = load(path, radio={"links": path.name, "links_options": keys}).link_table().rows.tolist()
    ratios = {}
    for time, a, b, ratio, _ in rows:
        own = ratios.setdefault((a, b), [0] * (DURATION // POLL))
        own[math.ceil(time / POLL) :] = [ratio] * len(own[math.ceil(time / POLL) :])
    return ratios


def read_positions(path, start, keys):
    movement = load(path, mobility={"trace": path.name, **keys}).trace()
    polls = range(0, DURATION + 1, POLL)
    paths = zip(movement.names, movement.trajectories)
    return {name: [own.position(at).tolist() if own.present(at) else None for at in polls] for name, own in paths}


def read_publications(path, start, keys):
    rows = load(path, workload={"log": path.name, "log_options": keys}).logged_publications()
    return [(row.time, row.host, row.event["value"], row.event["code"]) for row in rows]


READERS = {"churn": read_churn, "links": read_links, "positions": read_positions, "publications": read_publications}


def outcome(kind, path, written):
    """Return how a table was read. One of the keys that a refusal offers must lead to the truth."""
    path.write_text(written.text)
    try:
        result = READERS[kind](path, written.start, {})
    except ScenarioError as error:
        message = str(error)
    else:
        assert result == written.truth, written.text
        return "read"
    headings = written.doubtful or re.split("[,;\t]", written.text.splitlines()[0])
    assert any(f'"{heading}"' in message for heading in headings), (message, written.text)
    results = []
    for columns in re.findall(r'columns = "([^"]*)"', message):
        try:
            results.append(READERS[kind](path, written.start, {"columns": columns}))
        except ScenarioError:
            continue
    assert written.truth in results, (message, written.text)
    return "in doubt" if written.doubtful else "needs a key"


@pytest.mark.seeds(extended=1, expensive=20)
def test_a_table_gives_its_true_schedule_or_a_refusal_with_the_key_that_does(tmp_path, seed):
    outcomes = Counter()
    for kind in READERS:
        for number in range(TABLES):
            written = getattr(written_tables, kind)(Random(f"{seed}/{kind}/{number}"))
            outcomes[outcome(kind, tmp_path / f"{kind}{number}.csv", written), bool(written.doubtful)] += 1
    assert outcomes["read", False] >= MIN_WITHOUT_KEY * (outcomes["read", False] + outcomes["needs a key", False])

"""Invalid workloads are refused before a run starts."""

import pytest
from pydantic import ValidationError

from roamcast import topologies
from roamcast.emulation.workload import validation
from roamcast.emulation.workload.validation import WorkloadError, check_tables
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.local_clients import MAX_PAYLOAD
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.schema.workload import MAX_FILTERS, Publish, Subscribe
from tests.support.inputs.scenarios import chain, flow
from tests.support.inputs.workloads import table


@pytest.mark.parametrize(
    "keys, place",
    [
        (
            {"subscribe": (Subscribe(filter="n exists"), Subscribe(filter="value >"))},
            r"workload\.subscribe\[1\]\.filter: ",
        ),
        ({"publish": (Publish(event={"a" * 300: 1}),)}, r"workload\.publish\[0\]\.event: "),
    ],
)
def test_an_invalid_filter_or_event_is_named_with_its_key(keys, place):
    with pytest.raises(WorkloadError, match=place):
        check_tables(table(**keys))


def test_workload_limits_equal_the_node_limits():
    assert table(payload=MAX_PAYLOAD).payload == MAX_PAYLOAD
    assert MAX_FILTERS == capacity.FILTERS_PER_CLIENT
    with pytest.raises(ValidationError, match=f"less than or equal to {MAX_PAYLOAD}"):
        table(payload=MAX_PAYLOAD + 1)


def test_all_problems_are_reported_at_once_one_per_line():
    plan = table(subscribe=(Subscribe(filter="value\n>"), Subscribe(filter="(")), publish=(Publish(event={"": 1}),))
    with pytest.raises(WorkloadError) as error:
        check_tables(plan)
    assert [message.split(": ")[0] for message in str(error.value).split("\n")] == [
        "workload.subscribe[0].filter",
        "workload.subscribe[1].filter",
        "workload.publish[0].event",
    ]


HOSTS = "[hosts]\ncount = 4\n[mobility]\narea = [100, 100]\n"
PUBLISH = "[[workload.publish]]\nevent = {{ a = {} }}\n{}\n"


@pytest.mark.parametrize(
    ("value", "keys", "message"),
    [
        (
            "{ unifrom = [1, 2] }",
            "",
            'publish[0].event.a: found {"unifrom": [1, 2]}; expected one distribution: { uniform = [0, 9] }',
        ),
        ("{ uniform = [2, 1] }", "", "expected the lower value first"),
        ("{ normal = [1] }", "", "normal: mean and standard deviation"),
        ("{ normal = [1, -1] }", "", "expected a deviation of 0 or more"),
        ("{ zipf = 0 }", "", "expected from 1 to 100,000 values"),
        ("{ choice = ['a'], weights = [1, 2] }", "", "expected as many weights as values, 1"),
        ("{ choice = ['a'], wieghts = [1] }", "", '"wieghts" is not a key of choice; known: choice, weights'),
        ("{ walk = [5, 1], within = [6, 7] }", "", "expected the first value within its bounds"),
        ("1", "every = 1\nburst = { choice = ['a'] }", "publish[0].burst: found"),
        ("1", "payload = -5", "publish[0].payload: found -5 bytes on average"),
        ("1", "every = 1\non = 5", "publish[0].on: found it without `off`"),
        ("1", "process = 'poisson'", "publish[0].process: found it without `every`"),
        ("1", "every = 1\nnight = 0.5", "publish[0].night: found it without `day`"),
        ("1", "every = 1\nprocess = 'poisson'\njitter = 0.1", "publish[0].jitter: found 0.1"),
        ("1", "every = 1\ngap = 3", "publish[0].gap: found it without `burst`"),
        ("1", "every = 1\nburst = 0", "publish[0].burst: found 0 events on average"),
        (
            "1",
            "every = 0.001\nburst = 10000\n[run]\nduration = 25",
            "workload: found about 1,000,000,000 publications in 25 s",
        ),
        ("1", "[[workload.subscribe]]\nat = 1", "subscribe[0].filter: found nothing"),
        ("1", "[[workload.subscribe]]\nfilters = ['a = 1']\npick = 2", "subscribe[0].pick: found 2 of 1 filters"),
        (
            "1",
            "[[workload.subscribe]]\nfilter = 'a = 1'\non = 0.001\noff = 0.001\n[run]\nduration = 1e7",
            "workload.subscribe: found about ",
        ),
    ],
)
def test_bad_tables_are_refused_with_key_and_hint(tmp_path, value, keys, message):
    run = "" if "[run]" in keys else "[run]\nduration = 60\n"
    (tmp_path / "x.toml").write_text(f"{run}{HOSTS}{PUBLISH.format(value, keys)}")
    with pytest.raises(ScenarioError) as error:
        topologies.load(tmp_path / "x.toml")
    assert message in str(error.value), error.value
    assert str(error.value).startswith(f"{tmp_path / 'x.toml'}: workload"), error.value


def test_a_distribution_that_can_yield_an_invalid_value_is_refused():
    row = Publish.model_validate({"event": {"a": {"choice": ["x", "y" * 70_000]}}})
    with pytest.raises(WorkloadError, match=r"workload\.publish\[0\]\.event: "):
        check_tables(table(publish=(row,)))


def test_the_limit_on_advertisements_counts_the_different_events_of_each_host(monkeypatch):
    def check(values, mode="on"):
        tables = [{"hosts": [host], "event": {"a": value}} for host, value in values]
        validation.check(chain({"workload.publish": tables, "node.advertisements": mode}))

    monkeypatch.setattr(validation, "CLIENT_ADVERTISEMENTS", capacity.CLIENT_ADVERTISEMENTS._replace(entries=4))
    check([(0, 1), (1, 2), (1, 3), (1, 3)])
    check([(1, 1), (1, 2), (1, 3)], mode="off")
    with pytest.raises(WorkloadError, match="found 3 different events to advertise at host 1; expected at most 2"):
        check([(1, 1), (1, 2), (1, 3)])


def test_an_area_is_refused_with_a_contact_trace(tmp_path):
    (tmp_path / "a.contacts").write_text("0 1 0 60\n")
    with pytest.raises(WorkloadError, match="contact trace, which has no positions"):
        validation.check(chain(flow(radius=50) | {"mobility": {"trace": str(tmp_path / "a.contacts")}}))

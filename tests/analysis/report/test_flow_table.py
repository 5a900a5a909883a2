"""The table of results per flow."""

from roamcast.analysis.report import flow_table


def flow(node, ratio=0.5, **fields):
    return {"source": 0, "node": node, "kind": None, "expected": 10, "ratio": ratio, "ratio_all": ratio} | fields


def test_the_ratio_of_all_pairs_is_shown_if_it_differs_for_any_flow():
    assert flow_table.cells([flow(1)], {}) == []
    assert "ratio, all" not in flow_table.cells([flow(1), flow(2)], {})[0]
    header, *rows = flow_table.cells([flow(1, kind="alarm"), flow(2, ratio_all=0.25)], {0: "ann", 2: "bob"})
    assert [row[0] for row in rows] == ["ann to 1, alarm", "ann to bob"]
    assert [row[header.index("ratio, all")] for row in rows] == ["50.0 %", "25.0 %"]


def test_of_too_many_flows_those_with_the_lowest_ratio_stay(monkeypatch):
    monkeypatch.setattr(flow_table, "MAX_FLOWS", 2)
    flows = [flow(1, 0.0, expected=0), flow(2, 0.9), flow(3, 0.4), flow(4, 0.2)]
    assert [row[0] for row in flow_table.cells(flows, {})] == ["worst 2 of 4", "0 to 4", "0 to 3"]


def test_each_result_of_a_flow_stands_under_its_heading():
    known = flow(1, delivered=5, goodput=4000.0, latency_mean=0.25, jitter=0.01, hops_mean=1.5)
    header, first, second = flow_table.cells([known, flow(2)], {})
    assert dict(zip(header, first, strict=True)) == {
        "from, to": "0 to 1",
        "expected": "10",
        "delivered": "5",
        "ratio": "50.0 %",
        "goodput": "4.00 kbit/s",
        "mean delay": "250 ms",
        "jitter": "10.0 ms",
        "hops": "1.50",
    }
    assert second[-1] == "-"

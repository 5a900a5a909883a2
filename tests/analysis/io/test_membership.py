"""The lists of a warehouse's studies."""

from roamcast.analysis.io import membership
from roamcast.analysis.io.membership import Member, Membership
from roamcast.analysis.io.warehouse import Warehouse


def test_studies_keep_their_names_and_their_order_of_runs_and_each_replaces_only_itself(tmp_path):
    warehouse = Warehouse(tmp_path)
    (tmp_path / membership.FOLDER).mkdir()
    runs = [Member(run_id, "park", "range=50", {"radio.range": 50}, "first") for run_id in "cab"]
    studies = [Membership("a b", "", runs), Membership("a/b", "/studies/a", runs[:2]), Membership("a0", "", [])]
    for study in [studies[1]._replace(members=runs[2:]), *reversed(studies)]:
        membership.write(warehouse, study)
    assert membership.read_all(warehouse) == studies

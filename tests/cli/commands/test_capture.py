"""`roamcast capture dissect`."""

from tests.support.command import here


def test_the_dissector_is_written_to_the_given_path(tmp_path):
    from roamcast.emulation.capture.dissect import wireshark_lua

    shown = here("capture", "dissect", "--out", "roamcast.lua", cwd=tmp_path)
    assert shown.returncode == 0
    assert "tshark -X lua_script:roamcast.lua" in shown.stdout
    assert (tmp_path / "roamcast.lua").read_text() == wireshark_lua()
    for arguments, cure in ((("walk.pcap",), "captures/N.pcap"), (("--out", "nowhere/roamcast.lua"), "--out")):
        shown = here("capture", "dissect", *arguments, cwd=tmp_path)
        assert shown.returncode == 2
        assert shown.stderr.count("\n") == 1
        assert "No such file" in shown.stderr
        assert cure in shown.stderr

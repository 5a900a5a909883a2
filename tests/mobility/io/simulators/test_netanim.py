"""ns-3's XML for NetAnim."""

from tests.support.inputs.traces import codes, read, x_at

NODES = '<anim ver="netanim-3.108">\n<node id="0" locX="10" locY="20"/>\n<node id="1" locX="200" locY="20"/>\n'


def animation(*moves):
    updates = "".join(f'<nu p="p" t="{time}" id="0" x="{x}" y="20"/>\n' for time, x in moves)
    return f'{NODES}<nu p="c" t="0" id="0" r="255" g="0" b="0"/>\n{updates}'


def test_hosts_move_by_their_updates_and_the_others_stay(tmp_path):
    movement = read(tmp_path, animation((0, 10), (0.25, 11), (0.5, 12), (0.75, 13), (1, 14)) + "</anim>")
    assert (movement.names, movement.duration, codes(movement)) == (["0", "1"], 1, [])
    assert (x_at(movement, 0, 0.125, 1), x_at(movement, 1, host=1)) == ([10, 10.5, 14], [200])


def test_with_packets_a_host_that_is_not_reported_walks_on(tmp_path):
    packet = '<wpr uId="1" tId="0" fbRx="1.5" lbRx="1.6"/>\n'
    movement = read(tmp_path, animation((0.25, 15), (0.5, 20), (0.75, 25), (10, 210)) + packet + "</anim>")
    assert x_at(movement, 5, 10) == [110, 210]


def test_a_host_waits_while_it_is_not_reported_and_a_file_may_break_off(tmp_path):
    movement = read(tmp_path, animation((0.25, 15), (0.5, 20), (0.75, 25), (10, 30)))
    assert x_at(movement, 5, 9.75, 10) == [25, 25, 30]
    assert codes(movement) == ["incomplete-trace"]

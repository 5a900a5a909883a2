"""A note on settings is true, and comes wherever the settings are given: scenario, study, option or node.toml."""

from __future__ import annotations

import argparse
from dataclasses import asdict

import pytest

from roamcast import topologies
from roamcast.cli import overlay_run, progress
from roamcast.cli.arguments import assignments
from roamcast.cli.commands import node as node_command
from roamcast.cli.commands import radio as radio_command
from roamcast.cli.commands import run as run_command
from roamcast.cli.errors import UserError
from roamcast.cli.main import main
from roamcast.emulation.reproduction.overlay import OverlayError, Parameters
from roamcast.emulation.reproduction.overlay.run import Run
from roamcast.emulation.reproduction.overlay.script import write
from roamcast.emulation.studies import measure
from roamcast.emulation.studies import study as sweep
from roamcast.emulation.worlds.sim.observe import observe
from roamcast.node import settings
from roamcast.node.channel import FEWEST_TRIES
from roamcast.node.client import ClientError
from roamcast.node.config import NodeConfig
from roamcast.node.roaming.client import RoamingClient
from roamcast.node.schema import config
from roamcast.node.trees.search import HOPS
from roamcast.topologies import study
from tests.node.radio_world import RadioWorld

PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"
FLOOD = {"tree": "none", "strategy": "flood"}
LEASES = {"lease": 2.0, "refresh": 1.0, "hop_delay_max": 0.05, "diameter": 3}
OWN = {f"hosts.{host}.command": ["a"] for host in range(3)}
BESIDE = ({}, FLOOD, {"tree": "colored", "strategy": "colored"}, {"strategy": "leased"})  # what some choices need


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def under(table, values):
    return {f"{table}.{key}": value for key, value in values.items()}


def parsed(command, *words):
    command.add_arguments(parser := argparse.ArgumentParser())
    return parser.parse_args(map(str, words))


def choices():
    """Each choice of each key that decides on other keys, in a configuration that accepts it."""
    found = {}
    for name in ("tree", "reconcile", "strategy", "forwarding", "recovery", "optimize", "make_before_break"):
        for choice in config.keys()[name].choices:
            tried = (beside | {name: choice} for beside in BESIDE)
            chosen = next(one for one in tried if not any(NodeConfig(**LEASES | one).mismatches()))
            found[NodeConfig(**chosen)] = chosen
    return list(found.values())


def another(key, value):
    if key.choices:
        return next(choice for choice in key.choices if choice != value)
    return not value if key.kind == "bool" else value + 1 if key.kind == "int" else value / 2 + 0.001


def records(values):
    """Of three brokers that publish while one link replaces another."""
    world = RadioWorld(3, **values)
    world.link(0, 1, 2)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event: None)
        broker.subscribe("c", f"x != {node}")
    for second in range(7):
        world.brokers[second % 3].publish("c", {"x": 7})
        world.run(1)
        if second == 3:
            world.link(0, 2)
            world.unlink(0, 1)
    # neighbors compare `hierarchical` as a word, whose length counts as traffic
    return [record for record in world.records if record["kind"] != "traffic" or values["forwarding"] != "flooding"]


@pytest.mark.parametrize("chosen", choices(), ids=lambda chosen: ",".join(chosen.values()))
def test_keys_that_are_said_to_have_no_effect_have_none(chosen):
    values = asdict(NodeConfig(**LEASES | chosen))
    idle = {key: another(config.keys()[key], values[key]) for keys, _ in config.idle(values) for key in keys}
    if "order" in dict(NodeConfig(**values | {"order": "fifo"}).doubts()):
        idle["order"] = "fifo"
    assert records(values | idle) == records(values)


@pytest.mark.parametrize(
    ("values", "told"),
    [
        ({"ack_delay": 1.0}, "ack_delay: 1 s, but"),
        ({"channel_give_up": 0.1}, f"channel_give_up: 0.1 s, but a link also needs {FEWEST_TRIES} unanswered tries"),
        ({"channel_give_up": 0.5}, "channel_give_up: 0.5 s, but"),
        ({"hello_interval": 0.001}, "hello_interval: 0.001 s, so"),
        ({"recovery": "push", "cache_lifetime": 0.1}, "cache_lifetime: 0.1 s is less than a round"),
        ({"recovery": "combined", "lost_patience": 0.1}, "lost_patience: 0.1 s is less than a round"),
        ({"recovery": "push", "lost_patience": 0.1}, 'lost_patience: with recovery = "push", it ends no requests'),
        ({"recovery": "push", "lost_patience": 5.0}, 'lost_patience: with recovery = "push", it ends no requests'),
        ({"recovery": "push", "gossip_forward": 0.0}, "gossip_forward: 0, so gossip ends at the first broker"),
        ({"recovery": "combined", "gossip_forward": 0.0}, "gossip_forward: 0, so a pull from subscribers ends"),
        ({"optimize": "ci", "exchange_wait": 0.1}, "exchange_wait: 0.1 s is less"),
        ({"optimize": "ci", "optimize_interval": 0.1}, "optimize_interval: 0.1 s is less"),
        ({"order": "fifo"}, "order: has no effect without"),
        ({"tree": "colored", "strategy": "colored", "diameter": 5, "order": "fifo"}, "order: has no effect without"),
        ({"reconcile": "path", "flush": "piggyback"}, 'flush: with reconcile = "path"'),
        ({"reconcile": "notified", "advertisements": "on", "flush": "piggyback"}, "flush: with advertisements ="),
    ],
)
def test_a_scenario_and_a_field_node_have_the_same_doubts(park, values, told):
    [of_scenario] = topologies.notes(topologies.load(park, under("node", values)))
    [of_node] = map(": ".join, NodeConfig(**values).doubts())
    assert of_node.startswith(told) and of_scenario.startswith(f"node.{of_node}")


def test_a_field_node_says_when_it_uses_no_rate():
    assert "data_rate" in dict(NodeConfig(data_rate=1e7, multicast=False).doubts())
    assert not list(NodeConfig(data_rate=1e7).doubts())


def test_a_field_node_says_that_clients_decide_when_they_move():
    assert dict(NodeConfig(roam_margin=0.5, roam_dwell=9.0).doubts()).keys() == {"roam_margin", "roam_dwell"}


def test_q_keeps_a_note_that_ends_in_a_shortened_text(capsys):
    with progress.talking(argparse.Namespace(quiet=True)):
        run_command.note('found "abc...')
    assert capsys.readouterr().err == 'roamcast: note: found "abc...\n'


def test_the_longest_request_that_is_allowed_is_accepted_by_its_receivers():
    assert config.keys()["request_hops"].range[1] + 1 == HOPS - 1


def test_a_beacon_interval_beyond_what_a_beacon_can_state_keeps_its_neighbors():
    world = RadioWorld(2, **FLOOD, hello_interval=600.0, hello_losses=1, traffic_interval=3600.0)
    world.link(0, 1)
    world.run(60_000)
    assert len(world.of_kind("neighbor_up")) == 2 and not world.of_kind("neighbor_down")


@pytest.mark.parametrize(
    ("values", "told"),
    [
        (under("node", FLOOD) | {"radio.retries": 0}, "radio.retries: has no effect without unicasts"),
        ({"run.world": "mininet", "radio.data_rate": 54e6}, "except that nodes assume it"),
        ({"run.world": "mininet", "node.make_before_break": "on"}, "node.weak_signal: wmediumd's signal"),
        ({"node.optimize": "mst"}, 'node.optimize: "mst" looks for cheaper links, but all'),
        ({"radio.loss": 0.2, "node.make_before_break": "on"}, "a link is as good at any distance"),
        ({"run.world": "mininet", "mininet.attached": "a.py", "radio.base_rate": 1e6}, "nodes still assume its rates"),
        ({"run.world": "netns", "hosts.node": False, "node.recovery": "push"}, "node.recovery: has no effect"),
        ({"run.world": "netns", "hosts.node": False, "run.journal": True}, "run.journal: has no effect"),
        ({"run.world": "mininet", "mininet.attached": "a.py", "netns.self_check": True}, "self_check: has no effect"),
        (OWN | {"run.world": "netns", "hosts.command": ["b"]}, "hosts.command: has no effect"),
        ({"mobility.trace": "a.conn", "radio.range": 150}, "radio.range: has no effect without positions"),
    ],
)
def test_what_a_world_or_a_choice_does_not_use_is_noted(park, values, told):
    park.with_name("a.conn").write_text("0 CONN 0 1 up\n0 CONN 1 2 up\n60 CONN 0 1 down\n60 CONN 1 2 down\n")
    assert any(told in note for note in topologies.notes(topologies.load(park, values)))


def test_a_flood_does_not_use_the_keys_of_unicasts(park):
    def seen(values):
        found = []
        scenario = topologies.load(park, under("node", FLOOD) | {"run.duration": 12, "radio.loss": 0.3} | values)
        observe(scenario, lambda *record: found.append(record))
        return found

    assert seen({"radio.retries": 0, "radio.data_rate": 9e6}) == seen({})


def test_numbers_alone_keep_no_journal(park):
    assert measure.notes(topologies.load(park, {"run.journal": True})) == [
        "run.journal: has no effect without a run directory"
    ]


def of_study(park, text):
    park.with_name("study.toml").write_text(f'base = "park.toml"\n{text}')
    return study.load(park.with_name("study.toml"))


def test_a_note_of_a_study_says_for_which_settings_it_holds(park):
    grid = 'seeds = "1-2"\n[grid]\nnode.gossip_interval = [2, 3]\nnode.recovery = ["none"%s]'
    [some], [every] = (sweep.notes(of_study(park, grid % more)) for more in (', "push"', ""))
    assert some == f'{every} (in the setting "gossip_interval=2, recovery=none" and 1 more of 4)'


def test_the_notes_of_a_study_are_of_a_seed_that_it_runs(park):
    assert of_study(park, 'seeds = "7-9"\n[grid]\nradio.loss = [0]').settings[0].scenario.run.seed == 7


@pytest.mark.parametrize(("given", "is_noted"), [("10", True), ("1", False), ("9-10", False)])
def test_one_seed_that_may_be_meant_as_a_count_is_noted(park, capsys, given, is_noted):
    run_command._seeds(parsed(run_command, park, "--seeds", given))
    notes = sweep.notes(of_study(park, f'seeds = "{given}"\n[grid]\nradio.loss = [0]'))
    assert ['give "1-10"' in text for text in (capsys.readouterr().err, "".join(notes))] == [is_noted] * 2


@pytest.mark.parametrize("word", ["True", "FALSE", "NaN", "Inf"])
def test_a_truth_value_in_another_spelling_is_no_text(word):
    with pytest.raises(UserError, match=f'found "{word}"'):
        assignments([f"workload.event.open={word}"], "")


def test_a_node_does_not_take_the_name_of_a_scenarios_root_for_its_id(park):
    park.write_text('[hosts]\nnames = ["1", "2"]\nnumbers = "names"\n[node]\nroot = 1')
    with pytest.raises(settings.SettingsError, match="node.root: found 1 with hosts.numbers"):
        settings.read(park)


def test_a_node_says_that_it_does_not_set_up_the_radio(park, capsys):
    park.write_text('id = 1\ninterface = "lo"\n[radio]\nibss = "walk"\nchannel = 6')
    node_command._settings(parsed(node_command, "--config", park), settings.read(park))
    assert "[radio] takes effect through `roamcast radio up`" in capsys.readouterr().err


def test_the_unit_of_a_node_that_goes_by_its_address_gets_past_the_radio(park):
    park.write_text('id = 1\naddress = "10.77.0.1"')
    assert radio_command.run(parsed(radio_command, "up", "--config", park)) == 0


def test_a_roaming_client_does_not_pass_over_its_address():
    with pytest.raises(ClientError, match="address: found together with interface"):
        RoamingClient("wlan9", address="10.77.0.1")


SMALL = {"dispatchers": 8, "available": 4, "patterns": 2, "subscribers": 0.5, "rate": 4.0}
SMALL |= {"settled": 0.2, "first": 0.3, "last": 0.8, "duration": 1.0}


@pytest.mark.parametrize(
    ("chosen", "idle"),
    [
        ({}, {"event_bits": 1e6, "number_bits": 1e6, "memory": "none"}),
        ({"recovery": "push"}, {"lost_patience": 0.01, "cache_bytes": 0, "cache_eviction": "random"}),
        ({"recovery": "combined"}, {"gossip_forward": 0.1, "gossip_subscribers": 0.1}),
        ({"rate": 0}, {"protocol": "informed", "flush": "path", "subscription_timer": 1, "repair": 1}),
        ({"strategy": "event", "publish": 5}, {"pattern_bits": 1e6, "control_bits": 1e6}),
        ({"core": 0.5, "patterns": 4}, {"churn": 50}),
        ({"core": 0.5, "subscribers": 0}, {"churn": 50, "patterns": 1}),
        ({"rate": 0, "protocol": "timed", "memory": "none"}, {"last": 0.5, "entries": "kept"}),
        ({"subscribers": 0}, {"available": 9, "settled": 0.1, "core": 0.5, "bandwidth": 1e3}),
        ({"subscribers": 0, "publish": 5}, {"loss": 0.5, "event_bits": 1e6}),
        ({"strategy": "event"}, {"available": 9, "settled": 0.1, "bandwidth": 1e3}),
        ({"recovery": "combined", "publish": 5, "rate": 0}, {"gossip_forward": 0.1, "lost_patience": 0.01}),
    ],
)
def test_parameters_of_the_overlay_that_have_no_effect_are_noted(chosen, idle):
    usual, changed = (Parameters.of(SMALL | chosen | more) for more in ({}, idle))
    assert idle.keys() <= {note.partition(": has no effect")[0] for note in changed.notes()}
    one, other = (Run(given, write(given)).result(0.0) | {"cpu": 0, "parameters": 0} for given in (usual, changed))
    assert one == other


def test_the_overlay_counts_all_of_each_reconfiguration_or_says_so():
    with pytest.raises(OverlayError, match="first: found 3.06; a multiple of 0.1"):
        Parameters(first=3.06)
    assert "rounds to no reconfiguration" in "".join(Parameters(rate=0.1).notes())
    assert "replaced at 8.66667 s, but the run ends at 8 s" in "".join(Parameters(repair=2.0).notes())


@pytest.mark.parametrize(
    ("text", "doubted"),
    [
        *((text, True) for text in ("/etc/roamcast/group.key", "${ROAMCAST_SECRET}", "$(cat /etc/group.key)")),
        *((text, False) for text in ("/9j4AAQSkZJRgABAQ/EASABIAAD2wBDA", "$2b$12$R9h/cIPz0gi.URNNX3kh2O")),
    ],
)
def test_a_secret_is_no_reference_to_one(text, doubted):
    told = dict(NodeConfig(secret=text).doubts()).get("secret", "")
    assert bool(told) == doubted and text not in told


def test_a_real_node_doubts_a_rate_in_kbit():
    assert "expected a rate in bit/s" in dict(NodeConfig(data_rate=54000.0).doubts())["data_rate"]


@pytest.mark.parametrize("more", [[], ["control_bits=1000"], ["pattern_bits=10"]])
def test_the_overlay_says_that_sizes_do_not_change_the_weights(capsys, more):
    overlay_run.run(
        [*(f"{key}={value}" for key, value in SMALL.items()), "protocol=notified", *more], False, None, None
    )
    assert ("Table II's weights" in capsys.readouterr().out) == bool(more)


def test_the_overlay_counts_from_first_on_and_says_so(capsys):
    overlay_run.run([f"{key}={value}" for key, value in (SMALL | {"rate": 0}).items()], False, None, None)
    assert "from 0.3 s on" in capsys.readouterr().out
    for duration in (8.0, 8.04):
        with pytest.raises(OverlayError, match="first: found 8 with duration 8"):
            Parameters(first=8.0, last=duration, duration=duration)


@pytest.mark.parametrize("key", ["workload.event.value:", "workload.event.v+", "workload.event.a b", "run.name!"])
def test_a_key_that_a_file_would_need_quotes_for_needs_them_in_set(key):
    with pytest.raises(UserError, match="found the key"):
        assignments([f"{key}=31"], "")


def test_a_study_names_its_file_for_such_a_key(park):
    with pytest.raises(topologies.ScenarioError, match='study.toml: found the key "a b"'):
        of_study(park, 'seeds = "1-2"\n[grid]\n"a b" = [1]')


def test_a_thousands_comma_makes_no_seed(park):
    with pytest.raises(UserError, match="with a leading zero"):
        run_command._seeds(parsed(run_command, park, "--seeds", "1-1,000"))
    assert run_command._seeds(parsed(run_command, park, "--seeds", "0,10-11,100")) == (0, 10, 11, 100)


def test_a_sweep_says_that_it_keeps_no_journal(park):
    park.write_text("run = { duration = 60, journal = true }\nmobility.positions = [[0, 0], [90, 5]]")
    notes = sweep.notes(of_study(park, 'seeds = "1-2"\n[grid]\nradio.loss = [0]'))
    assert "run.journal: has no effect without a run directory" in notes


@pytest.mark.parametrize(
    ("burst", "is_idle"), [(3, True), ({"uniform": [1, 9]}, True), (101, False), ({"exponential": 3}, False)]
)
def test_an_until_that_one_burst_never_reaches_is_noted(park, burst, is_idle):
    row = {"hosts": [0], "at": 10, "until": 20, "burst": burst, "event": {"v": 1}}
    notes = topologies.notes(topologies.load(park, {"workload.publish": [row]}))
    assert any("until: has no effect on a single burst" in note for note in notes) == is_idle


def test_a_field_node_says_which_keys_lack_records_or_devices(park, capsys):
    park.write_text('id = 1\ninterface = "lo"\nnode.traffic_interval = 5')
    for flags in ((), ("--records", "a")):
        node_command._settings(parsed(node_command, "--config", park, *flags), settings.read(park))
        assert ("traffic_interval: has no effect" in capsys.readouterr().err) == (not flags)
    for advertisements in ("on", "off"):
        doubts = dict(NodeConfig(advertisements=advertisements, client_age=9.0).doubts())
        assert ("client_age" in doubts) == (advertisements == "on")


def test_radio_down_does_not_wait():
    with pytest.raises(UserError, match="only `radio up` takes"):
        radio_command.run(parsed(radio_command, "down", "wlan0", "--wait", "5", "--dry-run"))


def test_generate_passes_over_no_seed_and_no_origin(tmp_path, capsys):
    words = ["--hosts", "2", "--duration", "9", "--set", "area=[90,90]", "--seed", "4"]
    for model in ("static_grid", "static_random"):
        assert main(["trace", "generate", model, str(tmp_path / f"{model}.movements"), *words]) == 0
        assert ("--seed: has no effect" in capsys.readouterr().out) == (model == "static_grid")
    words += ["--to", "contacts", "--range", "50", "--origin", "50", "8"]
    assert main(["trace", "generate", "static_random", str(tmp_path / "met"), *words]) == 2
    assert "--origin: found together with --range" in capsys.readouterr().err

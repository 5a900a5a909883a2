"""A plug-in's common mistakes are errors with a line and a remedy, and similar correct code is accepted.

In each case, `# !` marks the line that the error must name.
"""

import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.extensions.rivals.protocols import aodv, dsdv, dsr, gpsr, odmrp, olsr
from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginCrash, PluginError
from tests.node.support.plugins import PROPHET, loaded
from tests.node.support.radio_world import RadioWorld
from tests.support import command

STRATEGY = """
import heapq, itertools, random, time
from collections import Counter, defaultdict, deque
from functools import cache, partial
from roamcast.node.strategies.strategy import BoundedDict, MeshStrategy
class Base(MeshStrategy): pass
{module}
class Mine(Base):
    {body}
    def on_event(self, event, sender, header):
        {hook}
    def repeat(self, event):
        self.broadcast_event(event)
PARTS = {{"strategy": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""
RECONCILER = """
import random
from roamcast.node.reconcile import Reconciler
class Mine(Reconciler):
    {body}
    def __init__(self, ctx):
        super().__init__()
        self.routing, self.env = ctx.routing, ctx.endpoint.env
    def lost(self, link):
        {hook}
    def gained(self, link): self.routing.add_link(link)
    def replaced(self, reconfiguration_id, lost, new, path, role): pass
    def abandoned(self, reconfiguration_id): pass
    def drop(self, link): self.routing.remove_link(link)
PARTS = {{"reconcile": {{"mine": {{"part": Mine, "doc": "", "needs": ["tables"]}}}}}}
"""
PAIR = """
run = { duration = 9, deadline = 2 }
mobility.positions = [[0, 0], [100, 0]]
node.strategy = "mine"
workload.subscribe = [{ hosts = [1], filter = "x = 1" }]
workload.publish = [{ hosts = [0], at = 5, event = { x = 1 } }]
"""


def source(module="", body="", hook="self.repeat(event)", template=STRATEGY):
    return template.format(module=module, body=body.replace("\n", "\n    "), hook=hook.replace("\n", "\n        "))


def check(folder, text, **settings):
    (folder / "mine.py").write_text(text)
    with loaded(folder / "mine.py"):
        plugins.check(NodeConfig(**settings or {"strategy": "mine"}))


def assert_refused(folder, text, expected, **settings):
    [line] = [number for number, line in enumerate(text.splitlines(), 1) if line.endswith("# !")]
    with pytest.raises(PluginError) as caught:
        check(folder, text, **settings)
    [message] = str(caught.value).splitlines()
    assert message.startswith(f"{folder / 'mine.py'}:{line}: ")
    assert expected in message


@pytest.mark.parametrize(
    ("module", "body", "hook", "name"),
    [
        ("", "timers = {}", "self.timers[event.id] = 1  # !", "Mine.timers"),
        ("", "seen = set()", "self.seen.add(event.id)  # !", "Mine.seen"),
        ("", "queue = deque(maxlen=5)", "self.queue.append(event)  # !", "Mine.queue"),
        ("", "seen = BoundedDict(5)", "self.seen[event.id] = 1  # !", "Mine.seen"),
        ("", "copies = Counter()", "self.copies[event.id] += 1  # !", "Mine.copies"),
        ("", "heard = defaultdict(list)", "self.heard[sender].append(event)  # !", "Mine.heard"),
        ("", "heap = []", "heapq.heappush(self.heap, 1)  # !", "Mine.heap"),
        ("", "ids = itertools.count()", "next(self.ids)  # !", "Mine.ids"),
        ("", "seen = {1}", "self.call_later(1, self.seen.clear)  # !", "Mine.seen"),
        ("", "sent = 0", "Mine.sent += 1  # !", "Mine.sent"),
        ("class Base(MeshStrategy):\n    seen = []", "", "self.seen.append(1)  # !", "Mine.seen"),
        ("class Stats: sent = 0", "stats = Stats()", "self.stats.sent += 1  # !", "Mine.stats"),
        ("SEEN = set()", "", "SEEN.add(event.id)  # !", "SEEN"),
        ("sent = 0", "", "global sent  # !\nsent += 1", "sent"),
        ("sent = 0\ndef note():\n    global sent  # !\n    sent += 1", "", "note()", "sent"),
        (
            "class Log:\n    rows = []\n    def note(self): self.rows.append(1)  # !",
            "def on_start(self): self.log = Log()",
            "self.log.note()",
            "Log.rows",
        ),
    ],
)
def test_a_change_of_shared_state_is_refused(tmp_path, module, body, hook, name):
    assert_refused(tmp_path, source(module, body, hook), f"this line changes {name}, which")


def simulate(folder, text):
    (folder / "mine.py").write_text(text)
    (folder / "pair.toml").write_text(PAIR.replace("mine", "flood"))  # this process has fixed the schema's choices
    scenario = topologies.load(folder / "pair.toml")
    node = scenario.node.model_copy(update={"strategy": "mine"})
    with loaded(folder / "mine.py"):
        observe(scenario.model_copy(update={"node": node}), lambda *record: None)


@pytest.mark.extended_after(6)
@pytest.mark.parametrize(
    ("module", "body", "hook", "name"),
    [
        ("", "__seen = set()", "self.__seen.add(event.id)", "Mine._Mine__seen"),
        ("", "log = [0]", "self.log += [event]", "Mine.log"),
        ("", "state = {'seen': []}", "seen = self.state['seen']\nseen.append(1)", "Mine.state"),
        ("", "rows = ([], [1])", "for row in self.rows:\n    row.clear()", "Mine.rows"),
        ("", "order = list(range(20))", "self.random.shuffle(self.order)", "Mine.order"),
        ("", "seen = {}\ndef purge(self): self.seen = {}", "self.seen[1] = 1", "Mine.seen"),
        ("", "sent = 0", "type(self).sent += 1", "Mine.sent"),
        ("", "sent = 0", "self.__class__.sent = 1", "Mine.sent"),
        ("", "sent = 0\n@classmethod\ndef note(cls): cls.sent += 1", "self.note()", "Mine.sent"),
        ("SEEN = {}", "def on_start(self): self.seen = SEEN", "self.seen[1] = 1", "SEEN"),
        ("def note(table, key): table[key] = 1", "seen = {}", "note(self.seen, event.id)", "Mine.seen"),
        ("", "def note(self, key, seen=[]): seen.append(key)", "self.note(event.id)", "seen"),
        ("", "def __init__(self, seen={}): self.seen = seen", "self.seen[1] = 1", "seen"),
        (
            "class Log:\n    def __init__(self): self.rows = []\n    def note(self): self.rows.append(1)",
            "log = Log()",
            "self.log.note()",
            "Mine.log",
        ),
        ("", "seen = {}\ndef shared(self): return self.seen", "self.shared()[1] = 1", "Mine.seen"),
        ("", "seen = {}", "seen = self.seen\nseen[1] = 1\nself.call_later(1, seen.clear)", "Mine.seen"),
    ],
)
def test_a_simulation_refuses_an_indirect_change_of_shared_state(tmp_path, module, body, hook, name):
    with pytest.raises(PluginError, match=rf"mine\.py:\d+: the run has changed {name}, which .* in on_start"):
        simulate(tmp_path, source(module, body, hook))


def test_a_second_simulation_is_refused_although_it_changes_nothing_more(tmp_path):
    text = source(body="seen = set()", hook="seen = self.seen\nseen.add(1)")
    for _ in range(2):
        with pytest.raises(PluginError, match=r"mine\.py:9: the run has changed Mine\.seen"):
            simulate(tmp_path, text)


def test_a_simulation_refuses_the_global_generator_under_another_name(tmp_path):
    with pytest.raises(PluginError, match=r"drawn from random, which ignores .*; draw from self\.random"):
        simulate(tmp_path, source(body="def on_start(self): self.rng = random", hook="self.rng.random()"))


@pytest.mark.parametrize(
    ("hook", "error"),
    [
        ("self.call_later(1, self.repeat(event))", r"mine\.py:11: call_later needs a function"),
        ("self.call_every(1, action=self.broadcast_event(event))", r"mine\.py:11: call_every needs a function"),
        ("self._env.call_later(1, self.repeat(event))", r"a timer needs a function.*mine\.py:11"),  # as in a reconciler
    ],
)
def test_a_simulation_refuses_an_action_that_is_called_instead_of_passed(tmp_path, hook, error):
    with pytest.raises((PluginError, PluginCrash), match=error):
        simulate(tmp_path, source(hook=hook))


@pytest.mark.parametrize(
    ("module", "hook"),
    [
        ("TABLE = {1: [2], 3: {4}}", "mine = dict(TABLE)\nmine[5] = TABLE[1] + [6]"),
        ("WEIGHTS = defaultdict(lambda: 1, {7: 2})", "self.weight = WEIGHTS[self.node]"),
        ("@cache\ndef square(x): return x * x", "square(self.node)"),
        ("import logging\nLOG = logging.getLogger('mine')", "LOG.debug('heard')"),
        ("import enum\nRole = enum.Flag('Role', 'A B')", "self.role = Role.A | Role.B"),
        ("RNG = random.Random(1)\nTABLE = [RNG.random()]", "self.random.choice(TABLE)"),
        (
            "import functools\nclass Map:\n    size = functools.cached_property(lambda self: 1)\nMAP = Map()",
            "self.size = MAP.size",
        ),
    ],
)
def test_a_simulation_accepts_shared_objects_that_are_only_read(tmp_path, capsys, module, hook):
    simulate(tmp_path, source(module, hook=f"{hook}\nprint('ran')"))
    assert "ran" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("def on_duplicate_event(self, event, sender, header): pass  # !", "rename it to on_duplicate"),
        ("def onDuplicate(self, event, sender, header): pass  # !", "rename it to on_duplicate"),
        ("def handle_message(self, sender, message): pass  # !", "rename it to on_message"),
        ("def _on_start(self): pass  # !", "rename it to on_start"),
        ("def on_recieve(self, sender, message): pass  # !", "the hooks of MeshStrategy are on_beacon, on_duplicate"),
        ("def next_hops(self, event, in_link): pass  # !", "the hooks of MeshStrategy are"),
        ("def on_duplicate(self, event): pass  # !", "expected on_duplicate(event, sender, header)"),
        ("def on_message(sender, message): pass  # !", "lacks `self`"),
        ("def on_message(self, message, sender): pass  # !", "in the wrong order"),
        ("async def on_start(self): pass  # !", "remove `async`"),
        ("def on_start(self):\n    def on_message(self, sender, message): pass  # !", "indent it as a method"),
        ("def __init__(self):\n    self.table = {}  # !", "self.table belongs to the base class"),
        ("def __init__(self, ctx): self.seen = {}  # !", "write `def on_start(self):`"),
        ("def __init__(self, p, q): super().__init__()  # !", "write `def on_start(self):`"),
    ],
)
def test_a_method_that_the_node_cannot_call_is_refused(tmp_path, body, expected):
    assert_refused(tmp_path, source(body=body), expected)


def test_a_misnamed_required_hook_gives_one_error(tmp_path):
    text = source().replace("on_event(self, event, sender, header):", "onEvent(self, event, sender, header):  # !")
    assert_refused(tmp_path, text, "rename it to on_event")


@pytest.mark.parametrize(
    ("module", "hook"),
    [
        ("", "random.random()  # !"),
        ("import random as rnd", "rnd.choice([1])  # !"),
        ("from random import uniform", "uniform(0, 1)  # !"),
        ("", "from random import gauss\ngauss(0, 1)  # !"),
        ("import numpy as np", "np.random.rand()  # !"),
        ("import numpy as np", "np.random.seed(1)  # !"),
        ("from numpy.random import default_rng", "default_rng().random()  # !"),
        ("", "random.Random().random()  # !"),
        ("", "self.rng = random.Random(42)  # !"),
        ("", "random.SystemRandom().random()  # !"),
        ("RNG = random.Random(1)", "RNG.random()  # !"),
        ("JITTER = random.random()  # !", "pass"),
        ("def jitter(): return random.random()  # !", "jitter()"),
    ],
)
def test_random_numbers_that_ignore_the_seed_are_refused(tmp_path, module, hook):
    assert_refused(tmp_path, source(module, hook=hook), "draw from self.random")


@pytest.mark.parametrize("clock", ["time.time()", "time.perf_counter()", "datetime.datetime.now()"])
def test_the_clock_of_the_machine_is_refused(tmp_path, clock):
    assert_refused(
        tmp_path, source("import datetime", hook=f"self.heard = {clock}  # !"), "read the time with self.now()"
    )


@pytest.mark.extended_after(9)
@pytest.mark.parametrize(
    ("module", "body", "hook"),
    [
        (
            "",
            "DELAYS = {1: 0.1, 2: [0.2]}\nuses = []",
            "print(self.DELAYS.get(1), self.DELAYS[2], sorted(self.DELAYS))",
        ),
        ("TABLE = {}\ndef fill(): TABLE[1] = 2\nfill()", "", "weight = TABLE[1]\nweight += 1"),
        ("TABLE = [1]", "", "table = TABLE\ntable = list(table)\ntable.append(2)\nTABLE[:].append(2)"),
        ("TABLE = {}", "def on_start(self): self.mine = dict(TABLE)", "self.mine[1] = 2"),
        ("LIMITS = {'hops': 3, 'delays': [1]}", "", "hops = LIMITS['hops']\nhops += 1"),
        ("seen = set()", "", "seen = set()\nseen.add(1)"),
        ("", "sent = 0\nlast = None\npath = ()", "self.sent += 1\nself.path += (1,)\nself.last = {}\nself.last[1] = 1"),
        ("", "seen = {}\ndef on_start(self): self.reset()\ndef reset(self): self.seen = {}", "self.seen[1] = 1"),
        ("", "seen = []", "self.seen = self.seen + [event]"),
        ("", "def pick(self, skip=[]): return 1 in skip", "self.pick()"),
        ("", "def note(self, seen=None):\n    seen = seen or []\n    seen.append(1)", "self.note()"),
        ("", "@property\ndef rows(self): return self.mine", "self.rows[1] = 1"),
        ("@cache\ndef square(x): return x * x", "", "square(2)"),
        ("", "def on_timeout(self): pass", "self.call_later(1, self.on_timeout)"),
        ("", "def on_ping(self): pass", "getattr(self, f'on_{header}')()"),
        ("", "def on_ping(self): pass\nHANDLERS = {1: on_ping}", "self.HANDLERS[1](self)"),
        ("", "def online(self): pass\ndef neighbor_count(self): pass", "pass"),
        ("", "", "random = self.random\nrandom.random()"),
        ("import numpy as np", "", "np.random.default_rng(self.random.getrandbits(64)).random()\nnp.add(1, 2)"),
        ("", "", "random.Random(self.node).random()"),
        ("RNG = random.Random(1)\nTABLE = [RNG.random()]", "", "print(TABLE[0])"),
        ("if __name__ == '__main__':\n    print(random.random())", "", "pass"),
    ],
)
def test_similar_correct_code_is_accepted(tmp_path, module, body, hook):
    check(tmp_path, source(module, body, hook))


@pytest.mark.parametrize(
    ("file", "name"),
    [
        *((one.__file__, f"my_{one.__name__.rpartition('.')[2]}") for one in (aodv, olsr, dsdv, dsr, gpsr, odmrp)),
        (PROPHET, "prophet"),
    ],
)
def test_copies_of_the_shipped_strategies_are_accepted(tmp_path, file, name):
    check(tmp_path, Path(file).read_text(), strategy=name)


def test_a_mistake_in_an_imported_module_names_that_file(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", list(sys.path))
    (tmp_path / "my_backoff.py").write_text("import random\ndef delay():\n    return random.random()\n")
    with pytest.raises(PluginError, match=r"my_backoff\.py:3: random\.random ignores"):
        check(tmp_path, source("import my_backoff", hook="my_backoff.delay()"))


@pytest.mark.parametrize(
    ("body", "hook", "expected"),
    [
        ("waiting = []", "self.waiting.append(link)  # !", "`self.waiting = ...` in __init__"),
        ("def on_tree_changed(self): pass  # !", "self.drop(link)", "rename it to tree_changed"),
        ("", "random.random()  # !", "draw from ctx.endpoint.env.random"),
    ],
)
def test_a_reconciler_gets_the_same_checks(tmp_path, body, hook, expected):
    text = source(body=body, hook=hook, template=RECONCILER)
    assert_refused(tmp_path, text, expected, strategy="subscription", reconcile="mine")


def test_a_reconciler_without_a_context_is_told_what_to_write(tmp_path):
    text = source(hook="pass", template=RECONCILER).replace("(self, ctx):", "(self):  # !")
    assert_refused(tmp_path, text, "write `def __init__(self, ctx):`", strategy="subscription", reconcile="mine")


@pytest.mark.parametrize("base", ["MeshStrategy", "SubscriptionStrategy"])
@pytest.mark.parametrize(
    "beginning",
    [
        "def __init__(self):",
        "def __init__(self):\n        super().__init__()",
        "def __init__(self, copies=2):\n        super().__init__()",
        "def __init__(self, *arguments):\n        super().__init__(*arguments)",
        "def __init__(self, ctx):\n        super().__init__(ctx)",
    ],
)
def test_a_constructor_gives_each_host_its_own_state(tmp_path, base, beginning):
    text = f"""
from roamcast.node.strategies.strategy import {base}
class Mine({base}):
    {beginning}
        self.log = [self.node]
        self.call_later(1, lambda: self.log.append("timer"))
    {"def on_event(self, event, sender, header): pass" if base == "MeshStrategy" else ""}
PARTS = {{"strategy": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""
    check(tmp_path, text)
    with loaded(tmp_path / "mine.py"):
        world = RadioWorld(2, strategy="mine")
        world.run(2)
    assert [broker.routing.log for broker in world.brokers.values()] == [[0, "timer"], [1, "timer"]]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("hook", "world"),
    [
        ("random.random()", "sim"),
        ("random.random()", "netns"),
        ("self.call_later(1, {}.get(event.id))", "sim"),  # only the run shows that this is no function
    ],
)
def test_the_command_exits_with_code_2_and_no_traceback(tmp_path, hook, world):
    (tmp_path / "mine.py").write_text(source(hook=hook))
    (tmp_path / "pair.toml").write_text(PAIR)
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "run", "pair.toml", "--world", world, "--no-analysis"],
        cwd=tmp_path,
        env=command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": "mine.py"},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 2, done.stderr
    assert "mine.py:11: " in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.parametrize(
    ("module", "body", "hook", "expected"),
    [
        ("import os", "", "os.urandom(4)  # !", "os.urandom ignores the run's seed"),
        ("import secrets", "", "secrets.token_bytes(4)  # !", "ignores the run's seed"),
        ("import uuid", "", "uuid.uuid4()  # !", "ignores the run's seed"),
        ("", "", "random.Random(x=7)  # !", "gives every host and every run the same numbers"),
        ("", "", "import random as rnd\nrnd.random()  # !", "ignores the run's seed"),
        ("", "", "time.monotonic()  # !", "uses the machine's clock"),
        ("", "", "time.sleep(1)  # !", "wait with self.call_later"),
        ("from datetime import date", "", "date.today()  # !", "uses the machine's clock"),
        ("", "seen = {}", "del self.seen[1]  # !", "defined in the class body"),
        ("import bisect\nTIMES = []", "", "bisect.insort(TIMES, 1)  # !", "with `self.times = ...` in on_start"),
        ("", "@property\ndef age(self): return time.time()  # !", "pass", "uses the machine's clock"),
        ("", "@staticmethod\ndef age(): return time.time()  # !", "pass", "uses the machine's clock"),
        ("@cache\ndef age():\n    return time.time()  # !", "", "age()", "uses the machine's clock"),
        ("def make():\n    seen = []\n    return lambda: seen.append(1)  # !\nnote = make()", "", "note()", "seen"),
        ("def on_start(self): pass  # !", "", "pass", "indent it as a method of Mine"),
        ("", "def on_start(self):\n    self.links: dict = {}  # !", "pass", "self.links belongs to the base class"),
    ],
)
def test_a_mistake_is_found_in_each_of_its_spellings(tmp_path, module, body, hook, expected):
    assert_refused(tmp_path, source(module, body, hook), expected)


def test_several_mistakes_come_in_the_order_of_their_lines_and_each_shared_object_once(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    hook = "time.time()\nself.seen.add(1)\nself.seen.add(2)\nrandom.random()"
    with pytest.raises(PluginError) as caught:
        check(tmp_path, source(body="seen = set()", hook=hook))
    assert [line.split()[0] for line in str(caught.value).splitlines()] == ["mine.py:11:", "mine.py:12:", "mine.py:14:"]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("class Base(MeshStrategy)", "class Base", "Mine must derive from MeshStrategy, UnicastStrategy or"),
        ('"doc": ""', '"doc": "", "supplies": ["tables"]', 'Mine supplies "tables", so it must derive from Sub'),
        ("def on_event", "def spread", "Mine does not define on_event"),
    ],
)
def test_a_class_that_lacks_its_base_or_its_required_hook_is_refused(tmp_path, old, new, expected):
    text = source().replace(old, new).replace("class Mine(Base):", "class Mine(Base):  # !")
    assert_refused(tmp_path, text, expected)


def test_a_plugin_that_fails_at_the_start_is_refused_with_its_error(tmp_path):
    with pytest.raises(PluginError, match=r"mine: the node cannot start \(.*division by zero"):
        check(tmp_path, source(body="def on_start(self): 1 / 0"))


@pytest.mark.parametrize(
    ("module", "body", "name", "line"),
    [
        ("", "def note(self, *, seen=[]): seen.append(1)", "seen", 9),
        ("", "def note(self, key=0, seen=[], limit=1): seen.append(1)", "seen", 9),
        ("def make(rows):\n    return lambda self: rows.append(1)", "note = make([])", "rows", 7),
        ("LAST = {1: 0}", "def note(self): LAST[1] = 2", "LAST", 7),
        ("class Base(MeshStrategy): sent = 0", "def note(self): Base.sent = 1", "Base.sent", 7),
        ("RNG = random.Random(1)", "def note(self): RNG.random()", "RNG", 7),
    ],
)
def test_a_snapshot_names_the_changed_object_at_its_definition(tmp_path, module, body, name, line):
    (tmp_path / "mine.py").write_text(source(module, body))
    with loaded(tmp_path / "mine.py"):
        (snapshot,) = plugins.snapshots(asdict(NodeConfig(strategy="mine")))
        assert snapshot.mistake() is None
        RadioWorld(1, strategy="mine").brokers[0].routing.note()
        mistake = snapshot.mistake()
    assert (mistake.line, f" {name}, which" in mistake.message) == (line, True)

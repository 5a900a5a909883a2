"""Every kind of TOML file is decoded, and refused, in the same way."""

import pytest

from roamcast import toml_file, topologies
from roamcast.errors import RoamcastError
from roamcast.extensions.deployment.fleet import config as fleet
from roamcast.node.host import settings
from roamcast.node.host.keys import keyfile
from roamcast.topologies.scenario import study

COMMENT = "# Messung für die Übung\n"
SCENARIO = 'run.duration = 61\nhosts.count = 3\nmobility = { model = "static_grid", area = [100, 100] }\n'
KEYS = f'send = 4\n[keys]\n4 = "{"ab" * 32}"\n'
KINDS = {  # the text, how to get a value from its file, and that value
    "scenario": (SCENARIO, lambda path: topologies.load(path).run.duration, 61),
    "study": (SCENARIO + 'seeds = "3-4"\n', lambda path: list(study.load(path).seeds), [3, 4]),
    "node": ('id = 7\ninterface = "wlan0"\n', lambda path: settings.read(path).keys["interface"], "wlan0"),
    "fleet": (
        'scenario = "walk.toml"\ndevices = [{ id = 0, host = "pi@zero" }, { id = 1, host = "pi@one" }]\n',
        lambda path: [device.host for device in fleet.load(path).devices],
        ["pi@zero", "pi@one"],
    ),
    "keys": (KEYS, lambda path: keyfile.read(path).sending, 4),
}


def saved(folder, data):
    (folder / "walk.toml").write_text(SCENARIO.replace("count = 3", "count = 2"))
    path = folder / "x.toml"
    path.write_bytes(data)
    path.chmod(0o600)
    return path


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("encoding", "line_end"), [("utf-8", "\r"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-16-be", "\n")]
)
def test_a_file_is_read_as_editors_and_shells_save_it(tmp_path, kind, encoding, line_end):
    text, read, value = KINDS[kind]
    assert read(saved(tmp_path, (COMMENT + text).replace("\n", line_end).encode(encoding))) == value


@pytest.mark.parametrize("kind", KINDS)
def test_a_wrong_encoding_is_named_with_its_line(tmp_path, kind):
    text, read, _ = KINDS[kind]
    with pytest.raises(RoamcastError, match=r"x\.toml: line 3: not UTF-8, .* Windows-1252.*; save it as UTF-8"):
        read(saved(tmp_path, f"\n\n{COMMENT}{text}".encode("cp1252")))


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("line", "problem"),
    [("a" + ".a" * 40_000 + " = 1", "key of more than 8 parts"), ("a = " + "[{b=" * 17, "more than 32 deep")],
    ids=["key", "lists"],
)
def test_deep_nesting_is_refused(tmp_path, kind, line, problem):
    text, read, _ = KINDS[kind]
    with pytest.raises(RoamcastError, match=f"line 2: .*{problem}"):
        read(saved(tmp_path, f"\n{line}\n{text}".encode()))


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("line", "cause"),
    [("a =\u00a01", "NO-BREAK SPACE"), ("a = “b”", "LEFT DOUBLE QUOTATION MARK"), ("```toml", "code fence")],
)
def test_a_character_from_a_web_page_is_named(tmp_path, kind, line, cause):
    text, read, _ = KINDS[kind]
    with pytest.raises(RoamcastError, match=f"line 2, .*{cause}"):
        read(saved(tmp_path, f"\n{line}\n{text}".encode()))


@pytest.mark.parametrize("form", ["a = 1 # {}", 'a = "\\"{}"', "a = '{}'", 'a = """\n"{}\n""""', "a = '''\n'{}\n''''"])
def test_dots_and_brackets_in_strings_and_comments_do_not_count(form):
    line = form.format("1.3.6.1.4.1.2021.10.1.3.1 " + "[" * 40)
    assert toml_file.parse(f"{line}\nb = [[2]]")["b"] == [[2]]
    with pytest.raises(toml_file.TomlError, match="more than 8 parts"):
        toml_file.parse(f"{line}\n{'b.' * 8}b = 2")


def test_an_endless_file_is_refused(tmp_path):
    (tmp_path / "node.toml").symlink_to("/dev/zero")
    with pytest.raises(settings.SettingsError, match="more than 12 MiB"):
        settings.read(tmp_path / "node.toml")


def test_a_key_is_added_to_a_file_from_windows(tmp_path):
    path = saved(tmp_path, (COMMENT + KEYS).encode("utf-16"))
    keyfile.add(path)
    assert [key.number for key in keyfile.read(path).keys] == [4, 5]
    assert COMMENT in path.read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("range = 150m", "without its unit"),
        ("range = 1.5 km", "without its unit"),
        ("every = 0,5", "write a decimal point"),
        ("every = .5", "digit before the point"),
        ("area = (400, 400)", "square brackets"),
        ("standard = 802.11g", "text needs quotes"),
        ("range: 150", "write = between"),
    ],
)
def test_a_syntax_error_shows_its_line_and_what_to_write(tmp_path, line, advice):
    with pytest.raises(toml_file.TomlError) as caught:
        toml_file.read(saved(tmp_path, f"a = 1\n{line}\nb = 2\n".encode()))
    assert f"`{line}`" in str(caught.value)
    assert advice in str(caught.value)


@pytest.mark.parametrize(
    "text",
    ["secret = hunter2", "node = { secret = hunter2 }", 'secret = """\nhunter2\\q"""', f"4 = hunter2{'ab' * 32}"],
)
def test_a_line_with_a_secret_is_not_shown(tmp_path, text):
    with pytest.raises(toml_file.TomlError) as caught:
        toml_file.read(saved(tmp_path, text.encode()))
    assert "hunter2" not in str(caught.value)

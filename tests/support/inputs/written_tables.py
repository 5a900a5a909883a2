"""Draws a true schedule of churn, links, positions or publications, and writes it down as people do."""

import csv
import io
from datetime import UTC, datetime
from typing import NamedTuple

NAMES = ["ann", "ben", "carl", "dora", "emil"]
DURATION = 120  # s
POLL = 5  # s; everything happens at a multiple of it
ZERO = 1_777_629_600  # 2026-05-01T10:00:00Z
HOST_HEADINGS = ["node", "host", "Name", "Device", "hostname", "Node ID"]
TIME_HEADINGS = ["time", "Time", "timestamp", "t"]
# Each has two meanings, or one that only the writer knows.
STRANGE_ENDS = ["finish", "back at", "Ende", "bis", "valid till"]
STRANGE_LENGTHS = ["for", "lasted", "Dauer", "seconds down", "how long"]


class Written(NamedTuple):
    """A table and its meaning."""

    text: str
    truth: object
    start: int  # s: the table's own time at which the truth begins
    doubtful: dict[str, str]  # the role of each column whose heading does not tell it


class Writer:
    """One person's habits."""

    def __init__(self, rng):
        self.rng = rng
        self.notation = rng.choice(["s", "s", "s", "unix", "unix ms", "date", "clock"])
        self.doubtful = {}

    def moment(self, time):
        date = datetime.fromtimestamp(ZERO + time, UTC)
        notations = {
            "unix": ZERO + time,
            "unix ms": 1000 * (ZERO + time),
            "date": f"{date:%F %T}",
            "clock": f"{date:%T}",
        }
        return notations.get(self.notation, time)

    def heading(self, role, usual, strange=()):
        if strange and self.rng.random() < 0.2:
            heading = self.rng.choice(strange)
            self.doubtful[heading] = role
            return heading
        return self.rng.choice(usual)

    def period(self, start, end, heading):
        """Return the cells of a period, whose second heading says whether it has an end or a length."""
        is_length = "duration" in heading.lower() or self.doubtful.get(heading) == "duration"
        return [self.moment(start), f"{end - start} s" if is_length else self.moment(end)]

    def second_heading(self):
        if self.rng.random() < 0.5:
            return self.heading("end", ["end", "End", "until", "end_time"], STRANGE_ENDS)
        return self.heading("duration", ["duration", "Duration", "duration_s"], STRANGE_LENGTHS)

    def extras(self, count):
        """Return columns that cannot matter, by heading."""
        rng = self.rng
        draws = {
            "note": lambda row: rng.choice(["", "", "checked by Kim", "see ticket 12", "link was down, too"]),
            "battery": lambda row: rng.randint(5, 100),
            "Battery (%)": lambda row: rng.randint(5, 100),
            "snr": lambda row: rng.randint(1, 30),
            "temperature": lambda row: round(rng.uniform(10, 30), 1),
            "site": lambda row: "roof",
            "charging": lambda row: rng.choice(["true", "false"]),
            "No.": lambda row: row + 1,
            "ID": lambda row: row + 1,
            "ip": lambda row: f"10.0.0.{rng.randint(1, 200)}",
            "exported": lambda row: "2026-06-01 08:00:00",
        }
        return {name: [draws[name](row) for row in range(count)] for name in rng.sample(list(draws), rng.randint(0, 3))}

    def table(self, header, rows, truth, has_extras=True):
        rng = self.rng
        rows = rng.choice([rows, rows[::-1], rng.sample(rows, len(rows))])
        extras = self.extras(len(rows)) if has_extras else {}
        lines = [[*header, *extras], *([*row, *(cells[k] for cells in extras.values())] for k, row in enumerate(rows))]
        order = list(range(len(lines[0])))
        if rng.random() < 0.5 and "ID" in extras:
            order.sort(key=lambda column: lines[0][column] != "ID")
        elif rng.random() < 0.5 and not {"up", "down"} <= {heading.lower() for heading in header}:
            rng.shuffle(order)
        text = io.StringIO()
        csv.writer(text, delimiter=rng.choice(",,;\t")).writerows([line[column] for column in order] for line in lines)
        start = {"s": 0, "clock": ZERO % 86400}.get(self.notation, ZERO)
        return Written(text.getvalue(), truth, start, self.doubtful)


def _periods(rng, most=3):
    """Return some periods within the run that do not touch."""
    edges = sorted(rng.sample(range(POLL, DURATION, POLL), 2 * rng.randint(1, most)))
    return list(zip(edges[::2], edges[1::2]))


def _between(periods):
    edges = [0, *(edge for period in periods for edge in period), DURATION]
    return list(zip(edges[::2], edges[1::2]))


def _holds(periods, time):
    return any(start <= time < end for start, end in periods)


def churn(rng):
    """The truth is the outages of each host that has any, by id."""
    writer = Writer(rng)
    outages = {host: _periods(rng) for host in sorted(rng.sample(range(len(NAMES)), rng.randint(1, 4)))}
    up, down = rng.choice([("up", "down"), ("Online", "Offline"), ("UP", "DOWN"), ("1", "0"), ("yes", "no")])
    node, time, state = rng.choice(HOST_HEADINGS), rng.choice(TIME_HEADINGS), rng.choice(["state", "Status"])
    polls = range(0, DURATION + 1, POLL)
    layout = rng.choice(["events", "outages", "sessions", "periods", "deployed", "ends", "polls", "beats", "wide"])
    second = writer.second_heading() if layout in ("periods", "deployed", "ends") else ""
    steady = [host for host in range(len(NAMES)) if host not in outages][:1]
    header, rows = [time, node, state], []
    for host, own in (outages | dict.fromkeys(steady, [])).items():
        name = NAMES[host]
        match layout:
            case "events":
                rows += [[writer.moment(at), name, word] for span in own for at, word in zip(span, (down, up))]
                rows += [[writer.moment(0), name, up]] * rng.randint(0, 1)
            case "outages":
                header = [node, "Down", "Up"]
                rows += [[name, *map(writer.moment, span)] for span in own] or [[name, "", ""]]
            case "sessions":
                header = [node, "up", "down"]
                rows += [[name, *map(writer.moment, span)] for span in _between(own)]
            case "periods" | "deployed" | "ends":
                header = [node, time if layout == "ends" else "start", second, state]
                sessions = {"periods": _between(own), "deployed": [(0, DURATION)], "ends": []}[layout]
                for spans, word in ((own, down), (sessions, up)):
                    rows += [[name, *writer.period(*span, second), word] for span in spans]
            case "polls":
                rows += [[writer.moment(at), name, down if _holds(own, at) else up] for at in polls]
            case "beats":
                rows += [[writer.moment(at), name, up] for at in polls if not _holds(own, at)]
    if layout == "wide":
        header = [time, *(NAMES[host] for host in outages)]
        rows = [[writer.moment(at), *(down if _holds(own, at) else up for own in outages.values())] for at in polls]
    return writer.table(header, rows, outages, has_extras=layout != "wide")


def links(rng):
    """The truth is the delivery ratio of each link at each poll."""
    writer = Writer(rng)
    header = [*rng.choice([("src", "dst"), ("From", "To"), ("tx", "rx")]), rng.choice(["pdr", "PRR"])]
    layout = rng.choice(["events", "periods", "exceptions", "states", "polls", "sightings"])
    second = writer.second_heading() if layout in ("periods", "exceptions") else ""
    header += ["start", second] if second else [rng.choice(TIME_HEADINGS), *["status"] * (layout == "states")]
    polls = range(0, DURATION, POLL)
    truth, rows = {}, []
    for index, (a, b) in enumerate(
        rng.sample([(a, b) for a in range(5) for b in range(5) if a != b], rng.randint(2, 4))
    ):
        gone = _periods(rng, 2) if index else []
        ratios = {at: round(rng.uniform(0.5, 1), 3) for at in polls}
        if layout not in ("polls", "sightings"):
            ratios = dict.fromkeys(polls, ratios[0])
        truth[a, b] = [0 if _holds(gone, at) else ratios[at] for at in polls]
        changes = [(0, True), *(change for span in gone for change in zip(span, (False, True)))]
        own = {
            "events": [[ratios[0] * is_up, writer.moment(at)] for at, is_up in changes],
            "states": [[ratios[0], writer.moment(at), "up" if is_up else "down"] for at, is_up in changes],
            "periods": [[ratios[0], *writer.period(*span, second)] for span in _between(gone)],
            "exceptions": [
                [ratio, *writer.period(*span, second)]
                for ratio, span in [(ratios[0], (0, DURATION)), *((0, s) for s in gone)]
            ],
            "polls": [[ratio, writer.moment(at)] for at, ratio in zip(polls, truth[a, b])],
            "sightings": [[ratio, writer.moment(at)] for at, ratio in zip(polls, truth[a, b]) if ratio],
        }
        rows += [[NAMES[a], NAMES[b], *cells] for cells in own[layout]]
    return writer.table(header, rows, truth)


def positions(rng):
    """The truth is the position of each host at each poll, or None while it is down."""
    writer = Writer(rng)
    layout = rng.choice(["plain", "plain", "days", "boot", "states", "two clocks"])
    host = writer.heading("node", HOST_HEADINGS, ["Tier", "wer", "badge"])
    header = [host, "x", "y", rng.choice(TIME_HEADINGS)]
    header += {"days": ["Day"], "boot": ["time_utc_usec"], "states": ["status"], "two clocks": ["GPS clock"]}.get(
        layout, []
    )
    truth, rows = {}, []
    for index, name in enumerate(rng.sample(NAMES, rng.randint(2, 4))):
        x, y = 300 * index + rng.randint(0, 50), rng.randint(0, 500)
        step = rng.choice([1, 7, 60])  # m between two rows
        outages = _periods(rng, 1) if layout == "states" else []
        truth[name] = []
        for at in range(0, DURATION + 1, POLL):
            x, y = x + rng.randint(-1, 1), y + rng.randint(0, step)
            late = datetime.fromtimestamp(ZERO + 14 * 3600 - 60 + at, UTC)  # passes midnight
            cells = {
                "days": [f"{late:%T}", f"{late:%F}"],
                "boot": [150_000_000 + 1_000_200 * at, 1_000_000 * (ZERO + at)],
                "states": [writer.moment(at), "offline" if _holds(outages, at) else "online"],
                "two clocks": [writer.moment(at), f"{late:%F %T}"],
            }
            rows.append([name, x, y, *cells.get(layout, [writer.moment(at)])])
            truth[name].append(None if _holds(outages, at) else [x, y])
    return writer.table(header, rows, truth)


def publications(rng):
    """The truth is the sorted times, hosts, values and codes."""
    writer = Writer(rng)
    codes = rng.choice([["12E3", "45E2"], ["+4917612345", "+4917654321"], ["007", "12"], ["1.10", "1.1"], ["a1", "b2"]])
    times = [0, *sorted(rng.sample(range(1, DURATION), rng.randint(2, 9)))]
    truth = [(at, rng.randrange(len(NAMES)), rng.choice([20, 20.5, -3]), codes[k % 2]) for k, at in enumerate(times)]
    header = [rng.choice(TIME_HEADINGS), rng.choice(HOST_HEADINGS), "value", "code"]
    return writer.table(header, [[writer.moment(at), NAMES[host], *event] for at, host, *event in truth], truth)

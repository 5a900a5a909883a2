"""Random traces and logs in the formats that Roamcast reads but does not write."""

from pathlib import Path

import numpy as np
import pandas as pd

from tests.support.inputs.tables import write_workbook

DURATION = 3600  # s
STEP = 10  # s between a host's positions
START = pd.Timestamp("2027-01-01")
DEGREE = 111_000  # m


def write_all(folder: Path, hosts: int, seed: int) -> None:
    """Write a random walk of each host for an hour, in files named SAMPLE and an ending."""
    rng = np.random.default_rng(seed)
    times = np.arange(0, DURATION, STEP)
    x, y = (1000 + rng.normal(0, STEP, (2, len(times), hosts)).cumsum(axis=1)).round(2).reshape(2, -1)
    rows = pd.DataFrame({"time": times.repeat(hosts), "node": np.tile(np.arange(hosts), len(times)), "x": x, "y": y})
    rows.to_json(folder / "SAMPLE.jsonl", orient="records", lines=True)
    write_workbook(folder / "SAMPLE.xlsx", [list(rows), *rows.itertuples(index=False)])
    vehicles = rows.astype({"node": str}).set_axis(["timestep_time", "vehicle_id", "vehicle_x", "vehicle_y"], axis=1)
    vehicles.to_parquet(folder / "SAMPLE.fcd.parquet")
    (folder / "SAMPLE.netanim.xml").write_text(_netanim(rows))
    (folder / "SAMPLE.ionrc").write_text(_contact_plan(rows, hosts))
    _range_test(rows).to_csv(folder / "SAMPLE.rangetest.csv", index=False)


def write_logs(folder: Path, hosts: int, messages: int, seed: int) -> None:
    """Write another system's SENT.csv and RECEIVED.csv for an hour. A tenth of the messages is lost."""
    rng = np.random.default_rng(seed)
    senders = rng.integers(hosts, size=messages)
    destinations = (senders + rng.integers(1, hosts, size=messages)) % hosts
    times = np.sort(rng.uniform(0, DURATION, messages))
    sent = pd.DataFrame({"time": times, "host": senders, "id": range(messages), "destination": destinations})
    received = pd.DataFrame({"time": times + rng.exponential(0.01, messages), "host": destinations, "id": sent["id"]})
    sent.round(6).to_csv(folder / "SENT.csv", index=False)
    received[rng.random(messages) >= 0.1].round(6).to_csv(folder / "RECEIVED.csv", index=False)


def _netanim(rows: pd.DataFrame) -> str:
    lines = ['<anim ver="netanim-3.108" filetype="animation">']
    for time, host, x, y in rows.itertuples(index=False):
        if time == 0:
            lines.append(f'<node id="{host}" sysId="0" locX="{x}" locY="{y}"/>')
        else:
            lines.append(f'<nu p="p" t="{time}" id="{host}" x="{x}" y="{y}"/>')
    return "\n".join([*lines, "</anim>\n"])


def _contact_plan(rows: pd.DataFrame, hosts: int) -> str:
    """Give each host a short contact in every fourth step, with a peer that its position picks."""
    lines = []
    for time, host, x, _ in rows[rows["time"] % (4 * STEP) == 0].itertuples(index=False):
        peer = (host + 1 + int(x) % (hosts - 1)) % hosts
        for sender, receiver in (host, peer), (peer, host):
            lines.append(f"a contact +{time} +{time + STEP} {sender + 1} {receiver + 1} 100000\n")
    return "".join(lines)


def _range_test(rows: pd.DataFrame) -> pd.DataFrame:
    moments = START + pd.to_timedelta(rows["time"], unit="s")
    columns = {
        "date": moments.dt.date,
        "time": moments.dt.time,
        "from": 1_000_000 + rows["node"],
        "sender lat": (45 + rows["y"] / DEGREE).round(7),
        "sender long": (9 + rows["x"] / DEGREE).round(7),
        "rx lat": 45.0,
        "rx long": 9.0,
    }
    return pd.DataFrame(columns)

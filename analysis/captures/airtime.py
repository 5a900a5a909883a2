"""How long frames take on the air, from their sizes and rates.

Where a capture tells the rate, the table of frames has the time (modulation.py). Other frames are timed by
IEEE 802.11-2020: as DSSS with the long preamble or as OFDM at their rates, and as HT at any other. The emulated medium
(emulation/radio/airtime.py) times every rate as OFDM.
"""

from __future__ import annotations

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.headers import LOOPBACK, MONITOR, TO_GROUP
from roamcast.node.schema.ieee80211 import (
    DSSS,
    DSSS_PREAMBLE,
    EXTRA_HEADER_BYTES,
    HT_PREAMBLE,
    OFDM,
    PREAMBLE,
    SERVICE_AND_TAIL,
    SYMBOL,
)

BASE_RATE, DATA_RATE = 6e6, 24e6  # bit/s, of broadcasts and unicasts where neither the capture nor a scenario tells


def to_all(frames: pa.RecordBatch) -> np.ndarray:
    """Which frames are not for one station: broadcasts, and multicasts, which take their place in IPv6."""
    group = pc.match_substring_regex(frames["target"], f"^(.[13579bdf]|{TO_GROUP})")
    found: np.ndarray = pc.fill_null(group, True).to_numpy(zero_copy_only=False)
    return found


def airtimes(frames: pa.RecordBatch, rates: tuple[float, float], medium: bool = False) -> np.ndarray:
    """s of each frame. `rates` (bit/s): of broadcasts and of unicasts, for frames whose capture tells none. `medium`:
    they went through the emulated medium."""
    wired = pc.subtract(frames["length"], pc.fill_null(frames["trailer"], 0))
    size = _numbers(pc.coalesce(frames["air"], pc.add(wired, EXTRA_HEADER_BYTES)))
    told, rate = _numbers(frames["airtime"]), np.where(to_all(frames), *rates)
    symbols = np.ceil((SERVICE_AND_TAIL + 8 * size) / (rate * SYMBOL) - 1e-9)
    off_air = pc.is_in(frames["kind"], pa.array([LOOPBACK, MONITOR])).to_numpy(zero_copy_only=False)
    return np.select(
        [off_air, ~np.isnan(told), medium | np.isin(rate, OFDM), np.isin(rate, DSSS)],
        [0.0, told, PREAMBLE + symbols * SYMBOL, DSSS_PREAMBLE + 8 * size / rate],
        HT_PREAMBLE + symbols * SYMBOL,
    )


def _numbers(column: pa.Array) -> np.ndarray:
    """As reals, NaN for null."""
    found: np.ndarray = column.cast(pa.float64()).to_numpy(zero_copy_only=False)
    return found

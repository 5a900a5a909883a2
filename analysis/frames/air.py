"""How long frames take on the air, from their sizes and rates.

Where a capture tells the rate, the table of frames has the time (modulation.py). For other frames it is that of
IEEE 802.11-2020, clause 17 (OFDM), as in emulation/airtime.py; with HT's preamble at a rate that OFDM does not have.
"""

from __future__ import annotations

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from node.schema.air import AROUND, HT_PREAMBLE, OFDM, PREAMBLE, SERVICE_AND_TAIL, SYMBOL

BASE_RATE, DATA_RATE = 6e6, 24e6  # bit/s, of broadcasts and unicasts where neither the capture nor a scenario tells


def to_all(frames: pa.RecordBatch) -> np.ndarray:
    """Which frames are not for one station: broadcasts, and multicasts, which take their place in IPv6."""
    group = pc.match_substring_regex(frames["target"], "^.[13579bdf]")
    found: np.ndarray = pc.fill_null(group, True).to_numpy(zero_copy_only=False)
    return found


def airtimes(frames: pa.RecordBatch, rates: tuple[float, float]) -> np.ndarray:
    """s of each frame. `rates` (bit/s): of broadcasts and of unicasts, for frames whose capture tells none."""
    wired = pc.subtract(frames["length"], pc.fill_null(frames["trailer"], 0))
    size = _numbers(pc.coalesce(frames["air"], pc.add(wired, AROUND)))
    told, rate = _numbers(frames["airtime"]), np.where(to_all(frames), *rates)
    symbols = np.ceil((SERVICE_AND_TAIL + 8 * size) / (rate * SYMBOL) - 1e-9)
    preamble = np.where(np.isin(rate, OFDM), PREAMBLE, HT_PREAMBLE)
    return np.where(np.isnan(told), preamble + symbols * SYMBOL, told)


def _numbers(column: pa.Array) -> np.ndarray:
    """As reals, NaN for null."""
    found: np.ndarray = column.cast(pa.float64()).to_numpy(zero_copy_only=False)
    return found

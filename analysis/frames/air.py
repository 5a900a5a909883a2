"""How long frames take on the air, from their sizes and rates.

IEEE 802.11-2020: clause 17 (OFDM), 15 and 16 (DSSS, the long preamble), 19 (HT, mixed format, one stream); as in
emulation/airtime.py.
"""

from __future__ import annotations

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from node.schema.air import AROUND, DSSS, DSSS_PREAMBLE, HT_PREAMBLE, OFDM, PREAMBLE, SERVICE_AND_TAIL, SYMBOL

BASE_RATE, DATA_RATE = 6e6, 24e6  # bit/s, of broadcasts and unicasts where neither the capture nor a scenario tells


def to_all(frames: pa.RecordBatch) -> np.ndarray:
    """Which frames are not for one station: broadcasts, and multicasts, which take their place in IPv6."""
    group = pc.match_substring_regex(frames["target"], "^.[13579bdf]")
    found: np.ndarray = pc.fill_null(group, True).to_numpy(zero_copy_only=False)
    return found


def airtimes(frames: pa.RecordBatch, rates: tuple[float, float]) -> np.ndarray:
    """s of each frame. `rates` (bit/s): of broadcasts and of unicasts, for frames whose capture tells none."""
    size = _numbers(pc.coalesce(frames["air"], pc.add(frames["length"], AROUND)))
    told = _numbers(frames["rate"])
    rate = np.where(np.isnan(told), np.where(to_all(frames), *rates), told)
    symbols = np.ceil((SERVICE_AND_TAIL + 8 * size) / (rate * SYMBOL) - 1e-9)
    preamble = np.where(np.isin(rate, OFDM), PREAMBLE, HT_PREAMBLE)
    return np.where(np.isin(told, DSSS), DSSS_PREAMBLE + 8 * size / rate, preamble + symbols * SYMBOL)


def _numbers(column: pa.Array) -> np.ndarray:
    """As reals, NaN for null."""
    found: np.ndarray = column.cast(pa.float64()).to_numpy(zero_copy_only=False)
    return found

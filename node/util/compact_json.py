"""JSON without white space, for records and the control socket."""

import json.encoder
from typing import Final

# `json.dumps` builds this object for every call, which takes longer than encoding a record.
_encode: Final = json.encoder.c_make_encoder(  # type: ignore[attr-defined]
    None, json.JSONEncoder().default, json.encoder.encode_basestring, None, ":", ",", False, False, True
)


def dumps(value: object) -> str:
    """Return `json.dumps(value, separators=(",", ":"), ensure_ascii=False, check_circular=False)`."""
    return "".join(_encode(value, 0))

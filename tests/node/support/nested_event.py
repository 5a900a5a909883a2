"""A sensor reading with nested and awkward values."""

READING = {
    "id": "barn",
    "time": 1_700_000_000_123_456_789,
    "gps": {"lat": 52.5, "alt": None, "fix": False},
    "tags": ["roof", {"floor": 0}],
    "samples": list(range(1000)),
    "a.b": 1,
    "errors": [],
    **{f"field{number}": number for number in range(60)},
}

"""Surveys of Mininet-WiFi networks, as emulation/worlds/mininet/survey.py takes them."""

MODEL = {"name": "logDistance", "exponent": 4, "system_loss": 1, "deviation": 2, "power_loss": 0, "floor_loss": 0}
RANGE = 74.55  # m, of these radios under MODEL: 10 ** ((14 + 5 + 5 + 91 - 40.1) / 40)


def radio(x, host=None, **changes):
    """Return a radio with Mininet-WiFi's defaults, `x` meters along a line."""
    settings = {"power": 14, "gain": 5, "height": 1, "medium": 0, "frequency": 2412}
    return {"place": None if x is None else [x, 0, 0], "host": host, **settings, **changes}


def port(kind, host=None, radio=None, **changes):
    defaults = {"cell": "cell", "peer": None, "bridge": None, "isolated": False, "used": host is not None}
    return {
        "kind": kind,
        "host": host,
        "radio": radio,
        "forwards": kind in ("mesh", "access_point"),
        **defaults,
    } | changes


def survey(radios, **changes):
    """Return a survey in which each of these radios is the ad hoc radio of a host, unless `ports` are given."""
    return {
        "radios": radios,
        "places": [one["place"] for one in radios],
        "ports": [port("adhoc", number, number) for number in range(len(radios))],
        "mode": "interference",
        "model": MODEL,
        "links": [],
        "noise": -91,
        "fading": 0.0,
        "unknown": None,
        "addresses": [f"4200000000{number:02x}" for number in range(len(radios))],
        "macs": {f"0200000000{number:02x}": number for number in range(len(radios))},
        "unused": [],
        "standard": "802.11g",
        "notes": [],
    } | changes

"""Host names that may not stand for one host each."""

from __future__ import annotations

import ipaddress
import re
import unicodedata
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quoted
from roamcast.mobility.movement import Movement

_NOBODY = re.compile(  # 02:00:00:00:00:00 is what Android tells of every phone; the last: only punctuation
    r"-\d+|[<(\[]?(n/?a|nan|null|nil|none|unknown|undefined|missing|empty|blank|nobody)[>)\]]?|\\n|f{12}|20{10}|[?*/]*"
)
_ROUNDED = re.compile(r"\d(?:[.,](\d+)[Ee]|E)\+(\d\d\d?)")  # decimals and exponent; R writes 100000 as 1e+05
_COMMENTS = ("#", "//", "%", ";", "--", "!")  # how other formats begin one
_SEPARATORS = re.compile(r"""[\s:._'"-]+""")
_ADDRESS = re.compile(r"[0-9a-f]{12,}")  # MAC, IPv6, UUID
_FORMS = {  # tshark writes a MAC address with its vendor's name
    "MAC": re.compile(r"[0-9a-f]{1,2}([:-][0-9a-f]{1,2}){5}|[\w-]+_[0-9a-f]{2}(:[0-9a-f]{2}){2}|(?!\d+$)[0-9a-f]{12}"),
    "UUID": re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"),
}
_WITH_PORT = re.compile(r"(\d+(?:\.\d+){3})[.:]\d+|\[(.+)\]:\d+")
_LOCAL = re.compile(r"\.(local|lan|home|localdomain)\.?$")
_MOTES = ("65535", "0xffff", "4294967295", "0xffffffff")  # the broadcast addresses of 802.15.4 and others
_GROUP = re.compile(
    r"(ip(v[46])?m|broad|multi|b)cast([_-].*)?|(01.00.5e|01.80.c2|33.33.\w\w)([:-]\w\w){3}"
)  # and tshark's
_SUFFIX = re.compile(r"(.+?)(\.[a-z][a-z0-9.-]*|:\d{4,5}|-(?:wlan|eth)\d)")  # a domain, a port or an interface
_NUMBERED = re.compile(r"[a-z]+[-_]?0*(\d+)")


def notes(path: Path, movement: Movement) -> list[str]:
    """Notes if two hosts may be one, or one may be several or none. Raises TraceError for an unprintable name."""
    spellings, found, nobodies = dict[str, str](), dict[str, str](), list[str]()
    known = set(movement.names)
    for name in (*movement.names, *movement.unplaced):
        if not name.isprintable():
            raise TraceError(path, None, f"found host {quoted(name)}; expected printable characters")
        if (other := spellings.setdefault(plain := _plain(name), name)) != name:
            both = f"{quoted(other)} and {quoted(name)}"
            found.setdefault("two", f"{both} are two hosts; if they are one, spell them alike")
        if _NOBODY.fullmatch(plain) or _is_group(name, known):
            nobodies.append(name)
        if name.startswith(_COMMENTS):
            found.setdefault("comment", f"{quoted(name)} is a host; if its lines are meant as comments, remove them")
        if is_rounded(name):
            cure = "if a spreadsheet or a script rounded several ids to it, export them as text"
            found.setdefault("several", f"{quoted(name)} is one host; {cure}")
    nobody = set(nobodies)
    if twins := next(_twins([name for name in movement.names if name not in nobody]), None):
        found.setdefault("two", twins)
    if nobodies:
        first, *others = map(quoted, nobodies)
        more = f" (likewise {', '.join(others[:3])}{', ...' * (len(others) > 3)})" if others else ""
        cure = "if it stands for nobody, for a group or for unknown devices, remove its records"
        found["none"] = f"{first} is one host, and relays like any other; {cure}{more}"
    return list(found.values())


def _twins(names: Sequence[str]) -> Iterator[str]:
    """Notes on devices that may have two names, as when a log has its own hostname and the addresses of peers."""
    folded = {name.casefold(): name for name in names}
    bare = {_LOCAL.sub("", key): name for key, name in folded.items()} | folded
    for key, name in folded.items():
        if (longer := _SUFFIX.fullmatch(key)) and bare.get(longer[1], name) != name:
            yield f"{quoted(bare[longer[1]])} and {quoted(name)} are two hosts; if they are one, spell them alike"
        if (stem := _NUMBERED.fullmatch(key)) and stem[1] in folded:
            yield f"{quoted(stem[1])} and {quoted(name)} are two hosts; if they are one, spell them alike"
    forms = {_form(name): name for name in reversed(names)}
    if len(forms) > 1:
        examples = " and ".join(quoted(forms[form]) for form in sorted(forms))
        yield f"hosts have names of different kinds, such as {examples}: a device with two of them counts as two hosts"


def _form(name: str) -> str:
    for form, pattern in _FORMS.items():
        if pattern.fullmatch(name.casefold()):
            return form
    return "" if (address := _ip(name)) is None else f"IPv{address.version}"


def _ip(name: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    if ported := _WITH_PORT.fullmatch(name):
        name = ported[1] or ported[2]
    with suppress(ValueError):
        return ipaddress.ip_address(name) if name.count(".") == 3 or name.count(":") > 1 else None
    return None


def _is_group(name: str, hosts: set[str]) -> bool:
    """Whether it is a broadcast or multicast address, as contacts that were made from captured frames have."""
    if (address := _ip(name)) is None:
        counted = name.isdecimal() and name in _MOTES and str(int(name) - 1) in hosts
        return name.casefold() in _MOTES and not counted or _GROUP.fullmatch(name.casefold()) is not None
    if address.is_multicast or address.is_unspecified or address.is_reserved and address.version == 4:
        return True
    # in a wider subnet, the addresses go on
    return address.version == 4 and address.packed[-1] == 255 and str(address + 1) not in hosts


def is_rounded(text: str) -> bool:
    """Whether this is how a spreadsheet writes a long id without its last digits: 3.52099E+14."""
    return (match := _ROUNDED.fullmatch(text)) is not None and len(match[1] or "") < int(match[2])


def _plain(name: str) -> str:
    """A name without what programs write differently: case, separators, quotes and leading zeros."""
    name = unicodedata.normalize("NFKC", name).casefold()
    if whole := re.fullmatch(r"(-?)0*(\d+)(?:\.0+)?", name):
        return whole[1] + whole[2]
    with suppress(ValueError):
        name = ipaddress.IPv6Address(name).exploded if ":" in name else name
    groups = list(filter(None, _SEPARATORS.split(name)))
    address = "".join(group.zfill(2) for group in groups)  # macOS leaves out a byte's leading zero
    if _ADDRESS.fullmatch(address) and not any(len(group) > 1 and len(group) % 2 for group in groups):
        return address.lstrip("0") or "nobody"
    name = re.sub(r"(?<!\d) | (?!\d)", "", " ".join(groups))  # 1.10 is not 11.0
    return re.sub(r"\A(\D*)0+(?=\d+\D*\Z)", r"\1", name)

"""The QEMU guest, for machines without a compiler: Debian's own kernel under software emulation (no KVM, no root).

Its clock counts instructions, 10^9 per second, and jumps to the next timer when everything waits. A tiny initial file
system loads the modules and switches to this machine's files (Documentation/driver-api/early-userspace in the kernel).
"""

from __future__ import annotations

import lzma
import re
import stat
import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

from roamcast.emulation.guest import packages
from roamcast.emulation.guest.packages import Step

NAME = "qemu"
KERNEL = (
    "l/linux/linux-image-6.1.0-50-amd64-unsigned_6.1.176-1_amd64.deb",
    70_302_080,
    "439422e41d2dbb840b60b81e3bf5e5955bfa56b7a8c268aec83c9ff882d421e6",
)
BUSYBOX = (
    "b/busybox/busybox-static_1.35.0-4+deb12u1+b1_amd64.deb",
    928_188,
    "3d3fdbe91d4660c873e14b092c213fe81c1da6362daa236eb25d0171eb108744",
)
TOOLS = {"qemu-system-x86_64": "qemu-system-x86"}
ALTERNATIVE = "use `roamcast guest build` without --qemu, which needs a compiler"
DISK_SPACE = 200_000_000
EFFORT = "less than a minute of unpacking"
MODULES = ("virtio_pci", "9pnet_virtio", "9p", "overlay", "tun", "veth", "mac80211_hwsim")
# The root is cached. Shared folders come from a second, uncached mount, so that both sides see each other's changes.
INIT = """#!/busybox sh
for module in /*.ko; do
    case $module in *hwsim*) /busybox insmod $module radios=0 ;; *) /busybox insmod $module ;; esac
done
/busybox mkdir /machine
/busybox mount -t 9p -o ro,trans=virtio,msize=262144,cache=loose root /machine
/busybox mount -t devtmpfs dev /machine/dev
/busybox mkdir /machine/dev/.shared
/busybox mount -t 9p -o trans=virtio,msize=262144 shared /machine/dev/.shared
exec /busybox switch_root /machine /bin/sh "$script"
"""
RECIPE = repr((KERNEL[-1], BUSYBOX[-1], MODULES, INIT))


def downloads() -> list[packages.Package]:
    """Return the packages of the kernel and BusyBox."""
    return [packages.pinned(*KERNEL), packages.pinned(*BUSYBOX)]


def build(sources: Sequence[Path], work: Path, out: Path, step: Step) -> None:
    """Make `out`/kernel and `out`/initrd from the downloaded packages. Raises OSError."""
    step("unpacking", 0.0)
    kernel, busybox = sources
    modules = {}
    for name, content in packages.files(kernel):
        if name.startswith("boot/vmlinuz"):
            (out / "kernel").write_bytes(_decompress(content.read()))
        elif name.endswith(".ko"):
            modules[Path(name).stem] = content.read()
    order = dict.fromkeys(_with_dependencies(MODULES, modules))
    files = {f"{number:02}-{name}.ko": modules[name] for number, name in enumerate(order)}
    files["busybox"] = next(file.read() for name, file in packages.files(busybox) if name == "bin/busybox")
    files["init"] = INIT.encode()
    (out / "initrd").write_bytes(b"".join(_cpio(files)))


def _with_dependencies(names: Iterable[str], modules: Mapping[str, bytes]) -> Iterator[str]:
    for name in names:
        if needs := re.search(rb"\0depends=([^\0]+)", modules[name]):
            yield from _with_dependencies(needs[1].decode().split(","), modules)
        yield name


def _decompress(image: bytes) -> bytes:
    """Extract vmlinux, which is slow under emulation (Documentation/x86/boot.rst: payload_offset)."""
    offset, length = struct.unpack_from("<II", image, 0x248)
    start = (image[0x1F1] + 1) * 512 + offset
    return lzma.LZMADecompressor().decompress(image[start : start + length])


def _cpio(files: Mapping[str, bytes]) -> Iterator[bytes]:
    for number, (name, data) in enumerate({**files, "TRAILER!!!": b""}.items(), 1):
        fields = (number, stat.S_IFREG | 0o755, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(name) + 1, 0)
        head = b"070701" + b"".join(b"%08X" % field for field in fields) + name.encode() + b"\0"
        yield head + bytes(-len(head) % 4) + data + bytes(-len(data) % 4)


def command(built: Path, scratch: Path, memory: int, date: int) -> list[str]:
    """Return the command that boots the guest; see cache.Kind."""
    export = "local,path=/,security_model=none,multidevs=remap"
    return [
        "qemu-system-x86_64",
        *("-accel", "tcg,thread=single,tb-size=512", "-icount", "shift=0,sleep=off", "-cpu", "max", "-m", str(memory)),
        *("-rtc", f"clock=vm,base={datetime.fromtimestamp(date, UTC):%Y-%m-%dT%H:%M:%S}"),
        *("-nodefaults", "-nic", "none", "-no-reboot", "-display", "none", "-serial", "stdio"),
        *("-kernel", str(built / "kernel"), "-initrd", str(built / "initrd")),
        *("-virtfs", f"{export},mount_tag=root,readonly=on", "-virtfs", f"{export},mount_tag=shared"),
        *("-append", f'console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests script="{scratch}/init"'),
    ]

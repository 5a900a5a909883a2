"""The real `vagrant up` packs an image into a box. libvirt's test driver then stops it, since it stores no disks."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.checkout import ROOT

pytestmark = [pytest.mark.expensive, pytest.mark.needs("vagrant", "qemu-img")]


@pytest.fixture
def up(tmp_path):
    """Run `vagrant up` in a copy of the files that it reads, with an image in `tmp_path`. Return its output."""
    checkout = tmp_path / "my checkout"
    for name in ("Vagrantfile", "cli/bootstrap/vagrant_box.rb"):
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / name, checkout / name)
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "VAGRANT_CHECKPOINT_DISABLE": "1",
        "LIBVIRT_DEFAULT_URI": "test:///default",
    }

    def run(image: str) -> str:
        done = subprocess.run(
            ["vagrant", "up", "--provider", "libvirt"],
            cwd=checkout,
            env=environment | {"ROAMCAST_IMAGE_URL": (tmp_path / image).as_uri()},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(done.stdout)
        if "'libvirt' could not be found" in done.stdout:
            pytest.skip("needs vagrant-libvirt")
        return done.stdout

    return run


def boxes(home: Path) -> list[Path]:
    return sorted(path.parent for path in home.glob(".vagrant.d/boxes/**/metadata.json"))


def qemu_img(*arguments: object) -> str:
    return subprocess.check_output(["qemu-img", *map(str, arguments)], text=True)


def test_each_image_is_packed_once_with_room_and_a_seed(up, tmp_path):
    for name in ("first.qcow2", "second.qcow2"):
        qemu_img("create", "-f", "qcow2", tmp_path / name, "3G")
    assert "Downloading file:" in up("first.qcow2")
    [box] = boxes(tmp_path)
    image, seed = (box / disk["path"] for disk in json.loads((box / "metadata.json").read_text())["disks"])
    assert json.loads(qemu_img("info", "--output=json", image))["virtual-size"] == 20 * 2**30
    qemu_img("convert", "-O", "raw", seed, tmp_path / "seed")
    with (tmp_path / "seed").open("rb") as disk:
        content = disk.read(2**20)
    for expected in (b"CIDATA     FAT16", b'#cloud-config\n{"users":[{"name":"vagrant"', b"ssh-rsa ", b"instance-id"):
        assert expected in content

    assert "Packing" not in up("first.qcow2")
    assert "Packing" in up("second.qcow2")
    assert len(boxes(tmp_path)) == 2


@pytest.mark.parametrize(("image", "message"), [("missing", "Set ROAMCAST_IMAGE_URL"), ("page.html", "qcow2 format")])
def test_a_wrong_url_is_named_and_leaves_nothing(up, tmp_path, image, message):
    (tmp_path / "page.html").write_text("<h1>Please log in to this network</h1>")
    output = up(image)
    assert message in output
    assert f"{tmp_path}/{image}" in output
    assert ".rb:" not in output, "a backtrace"
    assert not boxes(tmp_path)
    assert not list(tmp_path.glob("*/.vagrant/*box*"))

"""The Vagrantfile, as far as it can be checked without Vagrant: its syntax and its settings.

tests/system/test_stock_kernel.py runs its steps, and bootstrap/test_vagrant_box.py packs its box.
"""

import re
import subprocess

import pytest

from tests.support.checkout import ROOT
from tests.support.machines.vagrant import FILE, TEXT, scripts


@pytest.mark.expensive
@pytest.mark.needs("ruby")
def test_the_vagrantfile_is_valid_ruby():
    done = subprocess.run(["ruby", "-wc", FILE], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout == "Syntax OK\n", done.stderr
    assert done.stderr == "", done.stderr


RECORDER = """
class Recorder
  def initialize(path, said) = (@path, @said = path, said)
  def method_missing(name, *arguments, **options)
    here = @path.empty? ? name.to_s : "#{@path}.#{name}"
    @said << ([here] + arguments + options.map { |key, value| "#{key}=#{value}" }).join(" ")
    inner = Recorder.new(arguments.first.is_a?(String) && block_given? ? "#{here}(#{arguments.first})" : here, @said)
    yield(inner) if block_given? && name != :ruby
    inner
  end
  def respond_to_missing?(*) = true
end
module Vagrant
  module Errors
    VagrantError = Class.new(StandardError)
  end
  def self.configure(version)
    said = ["configure #{version}"]
    yield Recorder.new("", said)
    puts said
  end
end
Kernel.prepend(Module.new { def require(name) = name.start_with?("vagrant/") || super })
Object.send(:remove_const, :RUBY_PLATFORM)
RUBY_PLATFORM = ARGV[1]
load ARGV[0]
puts DebianBox::DEFAULT_URL
"""


@pytest.mark.expensive
@pytest.mark.needs("ruby")
@pytest.mark.parametrize("platform", ["x86_64-linux", "x64-mingw-ucrt", "aarch64-linux", "arm64-darwin23"])
def test_the_providers_are_configured_and_arm_gets_no_x86_option(platform):
    done = subprocess.run(["ruby", "-e", RECORDER, FILE, platform], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    said = done.stdout.splitlines()
    for provider in ("virtualbox", "libvirt"):
        assert f"vm.provider({provider}).memory= 4096" in said
        assert f"vm.provider({provider}).cpus= 2" in said
    assert "vm.provider(qemu).memory= 4G" in said
    assert ("vm.provider(virtualbox).customize modifyvm id --ioapic on" in said) == platform.startswith("x")
    serial_port = "vm.provider(virtualbox).customize modifyvm id --uart1 0x3F8 4 --uartmode1 file /dev/null"
    assert (serial_port in said) == platform.startswith("x")
    assert any(line.endswith("-display none -vga std") for line in said) == platform.startswith("x")
    assert "configure 2" in said
    assert any(line.startswith("vm.box_url= /") for line in said), "without one, Vagrant asks its closed registry"
    architecture = "amd64" if platform.startswith("x") else "arm64"
    assert f"https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-{architecture}.qcow2" in said
    assert not [line for line in said if "disk" in line or "virtual_size" in line]
    assert list(scripts()) == re.findall(r"^vm\.provision ([\w-]+) type=shell", done.stdout, re.MULTILINE)


def test_the_scripts_are_valid_shell():
    assert list(scripts()) == ["packages", "roamcast"]
    for text in scripts().values():
        done = subprocess.run(["sh", "-n"], input=text, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        assert text.lstrip().startswith("set -eu\n"), done.stderr
        assert "#{" not in text


def test_the_set_up_is_left_to_its_command():
    assert scripts()["roamcast"].split("\n")[-2].strip() == "roamcast setup mininet"
    assert not re.search(r"[0-9a-f]{40}|wmediumd", TEXT)


def test_generated_folders_are_not_copied_to_the_vm():
    left_out = re.search(r"rsync__exclude: \[(.*?)\]", TEXT, re.DOTALL)[1]
    assert set(re.findall(r'"([^"]+)"', left_out)) == {
        ".venv*",
        ".hypothesis",
        "__pycache__",
        "/build/",
        "runs",
        "/reproduction/",
        "/studies/",
    }
    ignored = {line.strip("/") for line in (ROOT / ".gitignore").read_text().split()}
    assert {".venv*", ".hypothesis", "__pycache__", "build", "runs", ".vagrant"} <= ignored

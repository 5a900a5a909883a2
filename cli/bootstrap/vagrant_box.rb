# Packs Debian's cloud image into a Vagrant box, so that `vagrant up` needs no registry of boxes.
#
# The box has two disks: the image, and a seed from which cloud-init creates Vagrant's user (data source NoCloud).

require "digest"
require "fileutils"
require "json"
require "tmpdir"
require "vagrant/util/downloader"
require "vagrant/util/subprocess"
require "vagrant/util/which"

class DebianBox
  ARCHITECTURE = RUBY_PLATFORM.match?(/arm|aarch64/) ? "arm64" : "amd64"
  # `generic` has the stock kernel, whereas `genericcloud` has one with fewer drivers.
  DEFAULT_URL = "https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-#{ARCHITECTURE}.qcow2".freeze
  DISK_SIZE = "20G".freeze # The image has no room for Java and Spark. cloud-init grows its file system.
  DISKS = %w[debian seed].freeze

  class Error < Vagrant::Errors::VagrantError
    def initialize(text)
      @text = text
      super()
    end

    def error_message
      @text
    end
  end

  # `url` leads to a qcow2 image. The box is kept in `folder` until Vagrant has imported it.
  def initialize(url, folder)
    @url = url
    @folder = folder
  end

  # Vagrant keeps boxes by name, so another URL needs another name.
  def name
    "roamcast-debian-#{Digest::SHA256.hexdigest(@url)[0, 8]}"
  end

  def path
    File.join(@folder, "#{name}.box")
  end

  # Write the box for a machine's provider, unless Vagrant has the box or the machine.
  def pack(machine)
    # Earlier versions of that plug-in emulate Arm on every machine.
    if machine.provider_name == :qemu && !Vagrant.has_plugin?("vagrant-qemu", ">= 0.4.0")
      raise Error, "The provider QEMU needs vagrant-qemu 0.4.0 or later: vagrant plugin update vagrant-qemu"
    end
    return if machine.box || machine.id

    unless Vagrant::Util::Which.which("qemu-img")
      raise Error, "Packing Debian's image needs qemu-img: sudo apt install qemu-utils, or brew install qemu"
    end

    FileUtils.mkdir_p(@folder)
    Dir.mktmpdir("box", @folder) do |scratch|
      @scratch = scratch
      download(machine.ui)
      machine.ui.info("Packing it into a box...")
      run("qemu-img", "resize", "-f", "qcow2", "debian.qcow2", DISK_SIZE)
      write_seed
      files = machine.provider_name == :virtualbox ? export_from_virtualbox : describe_for_libvirt
      run("bsdtar", "-cf", path, *files)
    end
  end

  def remove
    FileUtils.rm_f(path)
  end

  private

  def download(ui)
    ui.info("Downloading #{@url}...")
    Vagrant::Util::Downloader.new(@url, File.join(@scratch, "debian.qcow2"), ui: ui).download!
  rescue Vagrant::Errors::DownloaderError => e
    raise Error, "Cannot download #{@url}: #{e.extra_data[:message].to_s.strip}\n" \
                 "Set ROAMCAST_IMAGE_URL to another copy of Debian 13's generic cloud image."
  ensure
    ui.clear_line
  end

  def write_seed
    # Vagrant replaces its well-known key at the first login.
    keys = File.readlines(Vagrant.source_root.join("keys/vagrant.pub"), chomp: true)
    user = { name: "vagrant", shell: "/bin/bash", sudo: "ALL=(ALL) NOPASSWD:ALL", ssh_authorized_keys: keys }
    write("seed/user-data", "#cloud-config\n#{JSON.generate(users: [user])}\n") # JSON is valid YAML
    write("seed/meta-data", "instance-id: roamcast\n")
    # QEMU's driver vvfat presents a folder as a FAT disk, so no other program is needed.
    run("qemu-img", "convert", "-O", "qcow2", "--image-opts", "driver=vvfat,dir=seed,label=CIDATA", "seed.qcow2")
  end

  # Return the files of a box for libvirt, which the provider QEMU reads too.
  def describe_for_libvirt
    disks = DISKS.map { |disk| "#{disk}.qcow2" }
    write("metadata.json", JSON.generate(provider: "libvirt", disks: disks.map { |disk| { path: disk } }))
    ["metadata.json", *disks]
  end

  # Return the files of a box for VirtualBox, which is an exported machine.
  def export_from_virtualbox
    platform = %w[--ostype Debian_64]
    devices = %w[--nic1 nat]
    if ARCHITECTURE == "arm64"
      platform = %w[--ostype Debian_arm64 --platform-architecture arm]
      devices += %w[--nictype1 virtio --firmware efi --graphicscontroller vmsvga]
    end
    vboxmanage("createvm", "--name", name, "--basefolder", @scratch, "--register", *platform)
    begin
      vboxmanage("modifyvm", name, *devices)
      vboxmanage("storagectl", name, "--name", "SATA", "--add", "sata")
      DISKS.each_with_index { |disk, port| attach(disk, port) }
      vboxmanage("export", name, "--output", File.join(@scratch, "box.ovf"))
    ensure
      vboxmanage("unregistervm", name, "--delete")
    end
    write("metadata.json", JSON.generate(provider: "virtualbox"))
    ["metadata.json", "box.ovf", *Dir.glob("*.vmdk", base: @scratch)]
  end

  def attach(disk, port)
    run("qemu-img", "convert", "-O", "vdi", "#{disk}.qcow2", "#{disk}.vdi")
    medium = File.join(@scratch, "#{disk}.vdi")
    vboxmanage("storageattach", name, "--storagectl", "SATA", "--port", port.to_s, "--type", "hdd", "--medium", medium)
  end

  # Vagrant's driver finds the program on Windows too, and raises its errors.
  def vboxmanage(*arguments)
    VagrantPlugins::ProviderVirtualBox::Driver::Meta.new.execute(*arguments)
  end

  def write(file, text)
    target = File.join(@scratch, file)
    FileUtils.mkdir_p(File.dirname(target))
    File.binwrite(target, text)
  end

  def run(*command)
    result = Vagrant::Util::Subprocess.execute(*command, workdir: @scratch)
    raise Error, "Cannot pack #{@url} into a box: #{result.stderr.strip}" unless result.exit_code.zero?
  end
end

# A machine with Mininet-WiFi and Roamcast, for the world `mininet`:
#
#     vagrant up && vagrant ssh -c 'sudo roamcast run park-12 --world mininet'
#
# Use it with VirtualBox, libvirt or QEMU. If a step fails, `vagrant provision` picks up from there.
# docs/how-to/emulate/mininet.md says which steps have never run.

# The checkout is synced one way only, because the providers have no kind of shared folder in common.
FETCH = "vagrant ssh -- tar -cf - runs | tar -xf -".freeze

require_relative "cli/bootstrap/vagrant_box"

box = DebianBox.new(ENV.fetch("ROAMCAST_IMAGE_URL", DebianBox::DEFAULT_URL), File.join(__dir__, ".vagrant"))

Vagrant.configure("2") do |config|
  config.trigger.before(:up) { |trigger| trigger.ruby { |_, machine| box.pack(machine) } }
  config.trigger.after(:up, :destroy) { |trigger| trigger.ruby { box.remove } }
  config.vm.box = box.name
  config.vm.box_url = box.path
  config.vm.box_check_update = false
  config.vm.hostname = "roamcast"
  config.vm.post_up_message = "To copy the machine's runs and reports into ./runs: #{FETCH}"
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.synced_folder ".", "/home/vagrant/roamcast", type: "rsync",
                          rsync__exclude: [".venv*", ".hypothesis", "__pycache__", "/build/",
                                           "runs", "/reproduction/", "/studies/"]

  config.vm.provider "virtualbox" do |machine|
    machine.memory = 4096
    machine.cpus = 2
    if DebianBox::ARCHITECTURE == "amd64"
      # A second processor needs this.
      machine.customize ["modifyvm", :id, "--ioapic", "on"]
      # Without a serial port, Debian's cloud image may panic while it grows its disk.
      machine.customize ["modifyvm", :id, "--uart1", "0x3F8", "4", "--uartmode1", "file", File::NULL]
    end
  end

  config.vm.provider "libvirt" do |machine|
    machine.memory = 4096
    machine.cpus = 2
    machine.driver = "qemu" unless File.exist?("/dev/kvm")
  end

  config.vm.provider "qemu" do |machine|
    machine.memory = "4G"
    # The plug-in's default is `-vga none`, with which the image's boot loader hangs on x86.
    devices = %w[-parallel null -monitor none -display none -vga std]
    machine.other_default = devices if DebianBox::ARCHITECTURE == "amd64"
  end

  # After the first boot, cloud-init is still growing the disk and using apt.
  config.vm.provision "packages", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    timeout 600 cloud-init status --wait || echo 'cloud-init did not finish cleanly; continuing' >&2
    apt-get -q update
    install='apt-get -q -o DPkg::Lock::Timeout=600 install -y --no-install-recommends'
    $install pipx mosquitto babeld
  SHELL

  config.vm.provision "roamcast", type: "shell", privileged: false, inline: <<~SHELL
    set -eu
    sudo ln -sf "$HOME/roamcast/roamcast" /usr/local/bin/roamcast
    # The launcher needs a newer Python than Debian's, and gets it through uv.
    roamcast --version 2>/dev/null || pipx install uv
    roamcast setup mininet
  SHELL
end

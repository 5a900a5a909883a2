# A machine with Mininet-WiFi and Roamcast, for the world `mininet`:
#
#     vagrant up && vagrant ssh -c 'sudo roamcast run park-12 --world mininet'
#
# Use it with VirtualBox, libvirt or QEMU. If a step fails, `vagrant provision` picks up from there.
# docs/how-to/emulate/mininet.md says which steps have never run.

# Mininet-WiFi 2.7 as of 2025-11-19. Its last tag (2.4.3) dates from 2020 and needs an older Python.
MININET_WIFI = "eaa5accbddee4f43d5743fabf6748ef5d4d75608".freeze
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
    # On x86, a second processor needs this. Arm has no such option.
    machine.customize ["modifyvm", :id, "--ioapic", "on"] if DebianBox::ARCHITECTURE == "amd64"
  end

  config.vm.provider "libvirt" do |machine|
    machine.memory = 4096
    machine.cpus = 2
    machine.driver = "qemu" unless File.exist?("/dev/kvm")
  end

  config.vm.provider "qemu" do |machine|
    machine.memory = "4G"
  end

  # After the first boot, cloud-init is still growing the disk and using apt.
  config.vm.provision "packages", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    timeout 600 cloud-init status --wait || echo 'cloud-init did not finish cleanly; continuing' >&2
    apt-get -q update
    install='apt-get -q -o DPkg::Lock::Timeout=600 install -y --no-install-recommends'
    $install git gcc libc6-dev pkg-config pipx
    $install mininet iw rfkill ethtool iproute2 net-tools procps hostapd bridge-utils wireless-tools
    $install mosquitto babeld
  SHELL

  # The installer's -l installs wmediumd.
  config.vm.provision "mininet-wifi", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    rm -rf /opt/mininet-wifi
    git clone -q https://github.com/intrig-unicamp/mininet-wifi /opt/mininet-wifi
    cd /opt/mininet-wifi
    git checkout -q #{MININET_WIFI}
    PYTHON=python3 util/install.sh -l
  SHELL

  config.vm.provision "roamcast", type: "shell", privileged: false, inline: <<~SHELL
    set -eu
    sudo ln -sf "$HOME/roamcast/roamcast" /usr/local/bin/roamcast
    # The launcher needs a newer Python than Debian's, and gets it through uv.
    roamcast --version 2>/dev/null || pipx install uv
    roamcast doctor mininet
  SHELL
end

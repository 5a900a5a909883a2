# A machine with Mininet-WiFi and Roamcast, for the world `mininet`:
#
#     vagrant up && vagrant ssh -c 'roamcast run topologies/park-12.toml --world mininet'
#
# Use it with VirtualBox or libvirt (vagrant plugin install vagrant-libvirt). If a step fails, `vagrant provision`
# picks up from there.

# The box's publisher deletes versions after about six months, so an exact pin would soon break `vagrant up`.
# To get one exact version, set ROAMCAST_BOX_VERSION.
BOX_VERSION = ">= 20260801.0.0".freeze
# Mininet-WiFi 2.7 as of 2025-11-19. Its last tag (2.4.3) dates from 2020 and needs an older Python.
MININET_WIFI = "eaa5accbddee4f43d5743fabf6748ef5d4d75608".freeze
HWSIM_MGMT = "9d2cb2138bc41d1ee0227b4770aa8fc76f52fa13".freeze
# Version 1.6 renamed the module that Mininet-WiFi imports.
FLIGHT_RADAR = "FlightRadarAPI<1.6".freeze
HOME = "/home/vagrant".freeze
# The checkout is synced one way only, because the two providers have no kind of shared folder in common.
FETCH = "vagrant ssh -- sudo tar -cf - runs | tar -xf -".freeze

Vagrant.configure("2") do |config|
  config.vm.box = "cloud-image/ubuntu-24.04"
  config.vm.box_version = ENV.fetch("ROAMCAST_BOX_VERSION", BOX_VERSION)
  config.vm.box_check_update = false
  config.vm.hostname = "roamcast"
  config.vm.post_up_message = "To copy the machine's runs and reports into ./runs: #{FETCH}"
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.synced_folder ".", "#{HOME}/roamcast", type: "rsync",
                          rsync__exclude: [".venv*", ".hypothesis", "runs", "/reproduction/", "/studies/"]

  config.vm.provider "virtualbox" do |machine, override|
    machine.memory = 4096
    machine.cpus = 2
    machine.customize ["modifyvm", :id, "--ioapic", "on"] # needed for a second processor
    override.vm.disk :disk, size: "20GB", primary: true
  end

  config.vm.provider "libvirt" do |machine|
    machine.memory = 4096
    machine.cpus = 2
    machine.machine_virtual_size = 20
  end

  # After the first boot, cloud-init is still growing the disk and automatic updates hold apt's locks.
  config.vm.provision "apt", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    timeout 600 cloud-init status --wait || echo 'cloud-init did not finish cleanly; continuing' >&2
    echo 'DPkg::Lock::Timeout "600";' >/etc/apt/apt.conf.d/90wait-for-lock
    tries=0
    until dpkg --configure -a && apt-get -q update --error-on=any; do # neither of these waits for a lock
      tries=$((tries + 1))
      if [ "$tries" -ge 60 ]; then
        echo 'apt is still locked or offline after 60 tries; fix that and run vagrant provision' >&2
        exit 1
      fi
      sleep 10
    done
  SHELL

  # Cloud images lack the extra modules, mac80211_hwsim among them. linux-image-generic adds them to future kernels.
  config.vm.provision "kernel", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    apt-get -q install -y --no-install-recommends linux-image-generic
    if ! modinfo -n mac80211_hwsim && ! apt-get -q install -y "linux-modules-extra-$(uname -r)"; then
      echo 'cannot install the modules for this kernel; boot the new one with vagrant reload --provision' >&2
      exit 1
    fi
    modprobe mac80211_hwsim radios=0
  SHELL

  # The installer's -l builds wmediumd, and -n Mininet and Mininet-WiFi. Ubuntu's packages replace its -W.
  config.vm.provision "mininet-wifi", type: "shell", inline: <<~SHELL
    set -eu
    export DEBIAN_FRONTEND=noninteractive
    finished=/opt/mininet-wifi/.installed-#{MININET_WIFI}-#{HWSIM_MGMT}
    if [ -e "$finished" ]; then exit 0; fi
    install='apt-get -q install -y --no-install-recommends'
    $install git gcc libc6-dev make patch pkg-config help2man libnl-genl-3-dev libevent-dev
    $install iw rfkill ethtool iproute2 net-tools procps psmisc
    $install python3-pip python3-setuptools python3-matplotlib python3-bitstring python3-requests python3-six
    python3 -m pip install -q --break-system-packages '#{FLIGHT_RADAR}'
    rm -rf /opt/mininet-wifi /opt/hwsim-mgmt
    git clone -q https://github.com/ramonfontes/mac80211_hwsim_mgmt /opt/hwsim-mgmt
    git -C /opt/hwsim-mgmt checkout -q #{HWSIM_MGMT}
    make -C /opt/hwsim-mgmt install
    git clone -q https://github.com/intrig-unicamp/mininet-wifi /opt/mininet-wifi
    cd /opt/mininet-wifi
    git checkout -q #{MININET_WIFI}
    PYTHON=python3 util/install.sh -l -n
    # wmediumd allocates one byte too few for a file name, and Ubuntu's hardened build aborts on that at startup.
    sed -i 's/strlen(file_name) + 2;/strlen(file_name) + 3;/' /opt/wmediumd/wmediumd/per.c
    make -C /opt/wmediumd install
    cd /
    python3 -c 'import mn_wifi.net'
    touch "$finished"
  SHELL

  config.vm.provision "roamcast", type: "shell", inline: <<~SHELL
    set -eu
    printf '%s\\n' '#!/bin/sh' 'exec sudo #{HOME}/roamcast/roamcast "$@"' >/usr/local/bin/roamcast
    chmod 755 /usr/local/bin/roamcast
    ln -sfn roamcast/topologies #{HOME}/topologies
    #{HOME}/roamcast/roamcast doctor mininet
  SHELL
end

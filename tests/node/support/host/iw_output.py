"""Sample output of `iw`, and an ad hoc network to join."""

from roamcast.node.host.network.wifi_setup import Network

# `iw dev` while wpa_supplicant runs on wlan3, in the guest
HWSIM = """phy#3
\tUnnamed/non-netdev interface
\t\twdev 0x300000002
\t\taddr 42:00:00:00:03:00
\t\ttype P2P-device
\t\ttxpower 30.00 dBm
\tInterface wlan3
\t\tifindex 5
\t\twdev 0x300000001
\t\taddr 02:00:00:00:03:00
\t\ttype managed
\t\ttxpower 30.00 dBm
phy#0
\tInterface wlan0
\t\tifindex 2
\t\twdev 0x1
\t\taddr 02:00:00:00:00:00
\t\tssid manet
\t\ttype IBSS
\t\tchannel 1 (2412 MHz), width: 20 MHz (no HT), center1: 2412 MHz
\t\ttxpower 30.00 dBm
"""
PHY = """Wiphy phy0
\tSupported interface modes:
\t\t * IBSS
\t\t * managed
\t\t * AP/VLAN
\t\t * mesh point
\t\t * P2P-device
\tBand 1:
\t\tBitrates (non-HT):
\t\t\t* 1.0 Mbps
\t\tFrequencies:
\t\t\t* 2412 MHz [1] (30.0 dBm)
\t\t\t* 2462 MHz [11] (30.0 dBm)
\t\t\t* 2467 MHz [12] (disabled)
\t\t\t* 2484 MHz [14] (disabled)
\tBand 2:
\t\tFrequencies:
\t\t\t* 5180 MHz [36] (23.0 dBm)
\t\t\t* 5260 MHz [52] (24.0 dBm) (radar detection)
\t\t\t* 5845 MHz [169] (27.0 dBm) (no IR)
"""
REG = (
    "global\ncountry US: DFS-FCC\n\t(2400 - 2472 @ 40), (N/A, 30), (N/A)\n\nphy#0 "
    "(self-managed)\ncountry DE: DFS-ETSI\n"
)
MANET = Network("ibss", "manet", 1)

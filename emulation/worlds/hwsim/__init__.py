"""The world `hwsim`: like `netns`, but each host's wlan0 is a radio of the kernel's 802.11 stack.

mac80211_hwsim passes every transmitted frame to the process registered on its netlink family, which chooses the
receivers and reports the outcome. Here that process is Roamcast's medium, so the scenario's radio model applies.
"""

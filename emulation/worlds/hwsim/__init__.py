"""The world `hwsim`: like `netns`, but every host's wlan0 is a radio of the kernel's real 802.11 stack.

mac80211_hwsim makes radios without hardware. The process that registers at its netlink port gets every frame that they
send, decides which radios receive it, and reports the outcome to the sender. Here that is our medium, so that one radio
model and one trace apply in all worlds.

    radio.py      a host's radio: made in its namespace, in ad hoc mode (IBSS), joined
    frames.py     frames and transmission reports as netlink messages
    ends.py       how the radio model reads and writes them, and captures with the signals

Everything else is in emulation/realtime: processes, self-check, faults, fidelity.
"""

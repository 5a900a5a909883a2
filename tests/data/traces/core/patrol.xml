<?xml version="1.0" encoding="UTF-8"?>
<scenario name="patrol">
  <networks>
    <network id="2" name="wlan2" type="WIRELESS_LAN">
      <position x="200.0" y="20.0"/>
    </network>
  </networks>
  <devices>
    <device id="1" name="n1" type="mdr">
      <position x="50.0" y="60.0"/>
    </device>
    <device id="3" name="n3" type="mdr">
      <position x="120.0" y="240.0"/>
    </device>
    <device id="4" name="n4" type="mdr">
      <position x="300.0" y="90.0"/>
    </device>
  </devices>
  <mobility_configurations>
    <mobility_configuration node="2" model="ns2script">
      <configuration name="file" value="core_patrol.scen"/>
    </mobility_configuration>
  </mobility_configurations>
  <session_origin lat="50.7" lon="7.1" alt="0.0" scale="150.0"/>
</scenario>

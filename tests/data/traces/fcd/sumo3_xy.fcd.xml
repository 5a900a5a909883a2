<?xml version="1.0" encoding="UTF-8"?>

<!-- generated on 2026-12-30T13:34:50.238594+00:00 by Eclipse SUMO sumo 1.28.0
<sumoConfiguration xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="http://sumo.dlr.de/xsd/sumoConfiguration.xsd">

    <input>
        <net-file value="corner.net.xml"/>
        <route-files value="corner.rou.xml"/>
    </input>

    <output>
        <fcd-output value="sumo3_xy.fcd.xml"/>
    </output>

    <time>
        <end value="30"/>
    </time>

    <report>
        <no-step-log value="true"/>
    </report>

    <random_number>
        <seed value="14"/>
    </random_number>

</sumoConfiguration>
-->

<fcd-export xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="http://sumo.dlr.de/xsd/fcd_file.xsd">
    <timestep time="0.00">
        <vehicle id="car0" x="5.06" y="1.89" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.89" pos="5.10" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="1.00">
        <vehicle id="car0" x="17.88" y="1.56" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.82" pos="17.92" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="2.00">
        <vehicle id="car0" x="30.74" y="1.23" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.87" pos="30.79" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="3.00">
        <vehicle id="car0" x="44.43" y="0.88" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.69" pos="44.49" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="4.00">
        <vehicle id="car0" x="57.59" y="0.54" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.16" pos="57.65" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="5.06" y="1.89" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.16" pos="5.10" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="5.00">
        <vehicle id="car0" x="71.44" y="0.19" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.86" pos="71.50" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="20.42" y="1.50" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.37" pos="20.47" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="6.00">
        <vehicle id="car0" x="84.89" y="-0.16" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.46" pos="84.96" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="34.87" y="1.13" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="34.92" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="7.00">
        <vehicle id="car0" x="98.46" y="-0.50" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.57" pos="98.53" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="49.17" y="0.76" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.31" pos="49.23" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="8.00">
        <vehicle id="car0" x="111.69" y="-0.84" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.24" pos="111.77" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="64.65" y="0.36" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.48" pos="64.71" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="9.00">
        <vehicle id="car0" x="125.22" y="-1.19" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.53" pos="125.30" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="79.09" y="-0.01" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="79.16" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="10.00">
        <vehicle id="car0" x="135.06" y="-1.44" angle="91.47" type="DEFAULT_VEHTYPE" speed="9.84" pos="135.14" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="93.67" y="-0.38" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.58" pos="93.74" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="142.96" y="5.06" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.89" pos="5.10" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="11.00">
        <vehicle id="car0" x="141.04" y="-1.60" angle="91.47" type="DEFAULT_VEHTYPE" speed="5.99" pos="141.13" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="108.90" y="-0.77" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.24" pos="108.98" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="143.34" y="19.93" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.88" pos="19.98" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="12.00">
        <vehicle id="car0" x="142.85" y="0.82" angle="53.54" type="DEFAULT_VEHTYPE" speed="3.59" pos="0.86" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="120.98" y="-1.08" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.08" pos="121.06" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="143.72" y="34.67" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.74" pos="34.72" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="13.00">
        <vehicle id="car0" x="143.01" y="6.93" angle="1.47" type="DEFAULT_VEHTYPE" speed="6.11" pos="6.97" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="129.67" y="-1.30" angle="91.47" type="DEFAULT_VEHTYPE" speed="8.69" pos="129.75" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="144.09" y="49.15" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.49" pos="49.20" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="14.00">
        <vehicle id="car0" x="143.22" y="15.24" angle="1.47" type="DEFAULT_VEHTYPE" speed="8.31" pos="15.29" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="140.92" y="-1.59" angle="91.47" type="DEFAULT_VEHTYPE" speed="11.25" pos="141.01" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="144.46" y="63.59" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="63.66" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="15.00">
        <vehicle id="car0" x="143.50" y="25.97" angle="1.47" type="DEFAULT_VEHTYPE" speed="10.73" pos="26.02" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="144.85" y="78.70" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.11" pos="78.76" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="16.00">
        <vehicle id="car0" x="143.81" y="38.38" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.42" pos="38.43" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="145.22" y="93.39" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.70" pos="93.46" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="17.00">
        <vehicle id="car0" x="144.17" y="52.10" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.73" pos="52.16" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="145.61" y="108.26" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.88" pos="108.34" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="18.00">
        <vehicle id="car0" x="144.50" y="65.18" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.08" pos="65.24" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="145.97" y="122.53" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.27" pos="122.61" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="19.00">
        <vehicle id="car0" x="144.83" y="77.97" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.80" pos="78.04" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="146.35" y="137.48" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.95" pos="137.56" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="20.00">
        <vehicle id="car0" x="145.16" y="90.80" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.83" pos="90.87" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="146.74" y="152.55" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.08" pos="152.64" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="21.00">
        <vehicle id="car0" x="145.49" y="103.83" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.04" pos="103.90" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="147.10" y="166.49" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.94" pos="166.58" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="22.00">
        <vehicle id="car0" x="145.84" y="117.53" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.71" pos="117.61" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="147.47" y="180.92" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.43" pos="181.01" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="23.00">
        <vehicle id="car0" x="146.18" y="130.68" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.15" pos="130.77" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="147.85" y="195.98" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.07" pos="196.08" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="24.00">
        <vehicle id="car0" x="146.52" y="143.87" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.19" pos="143.96" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="148.22" y="210.20" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.23" pos="210.31" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="25.00">
        <vehicle id="car0" x="146.85" y="156.85" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.98" pos="156.94" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="26.00">
        <vehicle id="car0" x="147.20" y="170.45" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.60" pos="170.54" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="27.00">
        <vehicle id="car0" x="147.55" y="183.92" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.47" pos="184.01" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="28.00">
        <vehicle id="car0" x="147.89" y="197.46" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.55" pos="197.56" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="29.00">
        <vehicle id="car0" x="148.23" y="210.46" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.00" pos="210.56" lane="bc_0" slope="0.00"/>
    </timestep>
</fcd-export>

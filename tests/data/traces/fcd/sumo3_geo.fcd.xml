<?xml version="1.0" encoding="UTF-8"?>

<!-- generated on 2026-12-30T13:34:50.591692+00:00 by Eclipse SUMO sumo 1.28.0
<sumoConfiguration xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="http://sumo.dlr.de/xsd/sumoConfiguration.xsd">

    <input>
        <net-file value="corner.net.xml"/>
        <route-files value="corner.rou.xml"/>
    </input>

    <output>
        <fcd-output value="sumo3_geo.fcd.xml"/>
        <fcd-output.geo value="true"/>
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
        <vehicle id="car0" x="7.100072" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.89" pos="5.10" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="1.00">
        <vehicle id="car0" x="7.100254" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.82" pos="17.92" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="2.00">
        <vehicle id="car0" x="7.100436" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.87" pos="30.79" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="3.00">
        <vehicle id="car0" x="7.100630" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.69" pos="44.49" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="4.00">
        <vehicle id="car0" x="7.100816" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.16" pos="57.65" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.100072" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.16" pos="5.10" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="5.00">
        <vehicle id="car0" x="7.101012" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.86" pos="71.50" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.100290" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.37" pos="20.47" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="6.00">
        <vehicle id="car0" x="7.101203" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.46" pos="84.96" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.100494" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="34.92" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="7.00">
        <vehicle id="car0" x="7.101395" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.57" pos="98.53" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.100697" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.31" pos="49.23" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="8.00">
        <vehicle id="car0" x="7.101582" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.24" pos="111.77" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.100916" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.48" pos="64.71" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="9.00">
        <vehicle id="car0" x="7.101774" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="13.53" pos="125.30" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.101121" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="79.16" lane="ab_0" slope="0.00"/>
    </timestep>
    <timestep time="10.00">
        <vehicle id="car0" x="7.101913" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="9.84" pos="135.14" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.101327" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="14.58" pos="93.74" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700046" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.89" pos="5.10" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="11.00">
        <vehicle id="car0" x="7.101998" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="5.99" pos="141.13" lane="ab_0" slope="0.00"/>
        <vehicle id="car1" x="7.101543" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="15.24" pos="108.98" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700180" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.88" pos="19.98" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="12.00">
        <vehicle id="car0" x="7.102023" y="50.700008" angle="53.54" type="DEFAULT_VEHTYPE" speed="3.59" pos="0.86" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="7.101714" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="12.08" pos="121.06" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700312" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.74" pos="34.72" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="13.00">
        <vehicle id="car0" x="7.102023" y="50.700063" angle="1.47" type="DEFAULT_VEHTYPE" speed="6.11" pos="6.97" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="7.101837" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="8.69" pos="129.75" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700442" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.49" pos="49.20" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="14.00">
        <vehicle id="car0" x="7.102023" y="50.700137" angle="1.47" type="DEFAULT_VEHTYPE" speed="8.31" pos="15.29" lane="bc_0" slope="0.00"/>
        <vehicle id="car1" x="7.101996" y="50.699986" angle="91.47" type="DEFAULT_VEHTYPE" speed="11.25" pos="141.01" lane="ab_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700572" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.45" pos="63.66" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="15.00">
        <vehicle id="car0" x="7.102023" y="50.700234" angle="1.47" type="DEFAULT_VEHTYPE" speed="10.73" pos="26.02" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700708" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.11" pos="78.76" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="16.00">
        <vehicle id="car0" x="7.102023" y="50.700346" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.42" pos="38.43" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700840" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.70" pos="93.46" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="17.00">
        <vehicle id="car0" x="7.102023" y="50.700469" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.73" pos="52.16" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.700974" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.88" pos="108.34" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="18.00">
        <vehicle id="car0" x="7.102023" y="50.700587" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.08" pos="65.24" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701102" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.27" pos="122.61" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="19.00">
        <vehicle id="car0" x="7.102023" y="50.700702" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.80" pos="78.04" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701237" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.95" pos="137.56" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="20.00">
        <vehicle id="car0" x="7.102023" y="50.700817" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.83" pos="90.87" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701372" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.08" pos="152.64" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="21.00">
        <vehicle id="car0" x="7.102023" y="50.700934" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.04" pos="103.90" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701498" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.94" pos="166.58" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="22.00">
        <vehicle id="car0" x="7.102023" y="50.701057" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.71" pos="117.61" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701628" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.43" pos="181.01" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="23.00">
        <vehicle id="car0" x="7.102023" y="50.701176" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.15" pos="130.77" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701763" angle="1.47" type="DEFAULT_VEHTYPE" speed="15.07" pos="196.08" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="24.00">
        <vehicle id="car0" x="7.102023" y="50.701294" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.19" pos="143.96" lane="bc_0" slope="0.00"/>
        <vehicle id="car2" x="7.102023" y="50.701891" angle="1.47" type="DEFAULT_VEHTYPE" speed="14.23" pos="210.31" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="25.00">
        <vehicle id="car0" x="7.102023" y="50.701411" angle="1.47" type="DEFAULT_VEHTYPE" speed="12.98" pos="156.94" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="26.00">
        <vehicle id="car0" x="7.102023" y="50.701533" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.60" pos="170.54" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="27.00">
        <vehicle id="car0" x="7.102023" y="50.701655" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.47" pos="184.01" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="28.00">
        <vehicle id="car0" x="7.102023" y="50.701776" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.55" pos="197.56" lane="bc_0" slope="0.00"/>
    </timestep>
    <timestep time="29.00">
        <vehicle id="car0" x="7.102023" y="50.701893" angle="1.47" type="DEFAULT_VEHTYPE" speed="13.00" pos="210.56" lane="bc_0" slope="0.00"/>
    </timestep>
</fcd-export>

<?xml version="1.0" encoding="utf-8"?>
<!-- generated on 2026-12-30 13:34:52.186719 by traceExporter.py -->

<scenario>
   <snapshot id="0.0">
     <node id="0"> <location x="5.06" y="1.89" z="0"/> </node>
   </snapshot>
   <snapshot id="1.0">
     <node id="0"> <location x="17.88" y="1.56" z="0"/> </node>
   </snapshot>
   <snapshot id="2.0">
     <node id="0"> <location x="30.74" y="1.23" z="0"/> </node>
   </snapshot>
   <snapshot id="3.0">
     <node id="0"> <location x="44.43" y="0.88" z="0"/> </node>
   </snapshot>
   <snapshot id="4.0">
     <node id="0"> <location x="57.59" y="0.54" z="0"/> </node>
     <node id="1"> <location x="5.06" y="1.89" z="0"/> </node>
   </snapshot>
   <snapshot id="5.0">
     <node id="0"> <location x="71.44" y="0.19" z="0"/> </node>
     <node id="1"> <location x="20.42" y="1.5" z="0"/> </node>
   </snapshot>
   <snapshot id="6.0">
     <node id="0"> <location x="84.89" y="-0.16" z="0"/> </node>
     <node id="1"> <location x="34.87" y="1.13" z="0"/> </node>
   </snapshot>
   <snapshot id="7.0">
     <node id="0"> <location x="98.46" y="-0.5" z="0"/> </node>
     <node id="1"> <location x="49.17" y="0.76" z="0"/> </node>
   </snapshot>
   <snapshot id="8.0">
     <node id="0"> <location x="111.69" y="-0.84" z="0"/> </node>
     <node id="1"> <location x="64.65" y="0.36" z="0"/> </node>
   </snapshot>
   <snapshot id="9.0">
     <node id="0"> <location x="125.22" y="-1.19" z="0"/> </node>
     <node id="1"> <location x="79.09" y="-0.01" z="0"/> </node>
   </snapshot>
   <snapshot id="10.0">
     <node id="0"> <location x="135.06" y="-1.44" z="0"/> </node>
     <node id="1"> <location x="93.67" y="-0.38" z="0"/> </node>
     <node id="2"> <location x="142.96" y="5.06" z="0"/> </node>
   </snapshot>
   <snapshot id="11.0">
     <node id="0"> <location x="141.04" y="-1.6" z="0"/> </node>
     <node id="1"> <location x="108.9" y="-0.77" z="0"/> </node>
     <node id="2"> <location x="143.34" y="19.93" z="0"/> </node>
   </snapshot>
   <snapshot id="12.0">
     <node id="0"> <location x="142.85" y="0.82" z="0"/> </node>
     <node id="1"> <location x="120.98" y="-1.08" z="0"/> </node>
     <node id="2"> <location x="143.72" y="34.67" z="0"/> </node>
   </snapshot>
   <snapshot id="13.0">
     <node id="0"> <location x="143.01" y="6.93" z="0"/> </node>
     <node id="1"> <location x="129.67" y="-1.3" z="0"/> </node>
     <node id="2"> <location x="144.09" y="49.15" z="0"/> </node>
   </snapshot>
   <snapshot id="14.0">
     <node id="0"> <location x="143.22" y="15.24" z="0"/> </node>
     <node id="1"> <location x="140.92" y="-1.59" z="0"/> </node>
     <node id="2"> <location x="144.46" y="63.59" z="0"/> </node>
   </snapshot>
   <snapshot id="15.0">
     <node id="0"> <location x="143.5" y="25.97" z="0"/> </node>
     <node id="2"> <location x="144.85" y="78.7" z="0"/> </node>
   </snapshot>
   <snapshot id="16.0">
     <node id="0"> <location x="143.81" y="38.38" z="0"/> </node>
     <node id="2"> <location x="145.22" y="93.39" z="0"/> </node>
   </snapshot>
   <snapshot id="17.0">
     <node id="0"> <location x="144.17" y="52.1" z="0"/> </node>
     <node id="2"> <location x="145.61" y="108.26" z="0"/> </node>
   </snapshot>
   <snapshot id="18.0">
     <node id="0"> <location x="144.5" y="65.18" z="0"/> </node>
     <node id="2"> <location x="145.97" y="122.53" z="0"/> </node>
   </snapshot>
   <snapshot id="19.0">
     <node id="0"> <location x="144.83" y="77.97" z="0"/> </node>
     <node id="2"> <location x="146.35" y="137.48" z="0"/> </node>
   </snapshot>
   <snapshot id="20.0">
     <node id="0"> <location x="145.16" y="90.8" z="0"/> </node>
     <node id="2"> <location x="146.74" y="152.55" z="0"/> </node>
   </snapshot>
   <snapshot id="21.0">
     <node id="0"> <location x="145.49" y="103.83" z="0"/> </node>
     <node id="2"> <location x="147.1" y="166.49" z="0"/> </node>
   </snapshot>
   <snapshot id="22.0">
     <node id="0"> <location x="145.84" y="117.53" z="0"/> </node>
     <node id="2"> <location x="147.47" y="180.92" z="0"/> </node>
   </snapshot>
   <snapshot id="23.0">
     <node id="0"> <location x="146.18" y="130.68" z="0"/> </node>
     <node id="2"> <location x="147.85" y="195.98" z="0"/> </node>
   </snapshot>
   <snapshot id="24.0">
     <node id="0"> <location x="146.52" y="143.87" z="0"/> </node>
     <node id="2"> <location x="148.22" y="210.2" z="0"/> </node>
   </snapshot>
   <snapshot id="25.0">
     <node id="0"> <location x="146.85" y="156.85" z="0"/> </node>
   </snapshot>
   <snapshot id="26.0">
     <node id="0"> <location x="147.2" y="170.45" z="0"/> </node>
   </snapshot>
   <snapshot id="27.0">
     <node id="0"> <location x="147.55" y="183.92" z="0"/> </node>
   </snapshot>
   <snapshot id="28.0">
     <node id="0"> <location x="147.89" y="197.46" z="0"/> </node>
   </snapshot>
   <snapshot id="29.0">
     <node id="0"> <location x="148.23" y="210.46" z="0"/> </node>
   </snapshot>
   <snapshot id="30.0">
   </snapshot>
</scenario>

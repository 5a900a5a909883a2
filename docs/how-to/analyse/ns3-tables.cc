// Three flows among moving hosts in ns-3, logged as the tables of `roamcast import`. See import.md.
//
//   g++ ns3-tables.cc -o ns3-tables -lns3-{core,network,internet,mobility,propagation,wifi,aodv,applications,flow-monitor}
//   ./ns3-tables --RngRun=1

#include <ns3/aodv-helper.h>
#include <ns3/applications-module.h>
#include <ns3/core-module.h>
#include <ns3/flow-monitor-helper.h>
#include <ns3/internet-module.h>
#include <ns3/ipv4-flow-classifier.h>
#include <ns3/mobility-module.h>
#include <ns3/yans-wifi-helper.h>

#include <fstream>
#include <iomanip>

using namespace ns3;

const uint32_t HOSTS = 8, FLOWS = 3;
const uint16_t PORT = 9000;
const double DURATION = 40, RANGE = 150;  // s and m

std::ofstream sent("sent.csv"), received("received.csv"), positions("positions.csv");

void Sent(uint32_t host, uint32_t destination, Ptr<const Packet> packet) {
  sent << Simulator::Now().GetSeconds() << ',' << host << ',' << packet->GetUid() << ',' << destination << ','
       << packet->GetSize() << '\n';
}

void Received(uint32_t host, Ptr<const Packet> packet, const Address &) {
  received << Simulator::Now().GetSeconds() << ',' << host << ',' << packet->GetUid() << '\n';
}

void LogPositions(NodeContainer nodes) {
  for (uint32_t host = 0; host < HOSTS; host++) {
    Vector place = nodes.Get(host)->GetObject<MobilityModel>()->GetPosition();
    positions << Simulator::Now().GetSeconds() << ',' << host << ',' << place.x << ',' << place.y << '\n';
  }
  Simulator::Schedule(Seconds(0.1), &LogPositions, nodes);
}

void Move(NodeContainer nodes) {
  auto area = CreateObject<RandomRectanglePositionAllocator>();
  area->SetAttribute("X", StringValue("ns3::UniformRandomVariable[Max=500]"));
  area->SetAttribute("Y", StringValue("ns3::UniformRandomVariable[Max=250]"));
  MobilityHelper mobility;
  mobility.SetPositionAllocator(area);
  mobility.SetMobilityModel("ns3::RandomWaypointMobilityModel", "PositionAllocator", PointerValue(area), "Speed",
                            StringValue("ns3::UniformRandomVariable[Min=5|Max=15]"));
  mobility.Install(nodes);
}

Ipv4InterfaceContainer Connect(NodeContainer nodes) {
  YansWifiChannelHelper channel;
  channel.SetPropagationDelay("ns3::ConstantSpeedPropagationDelayModel");
  channel.AddPropagationLoss("ns3::RangePropagationLossModel", "MaxRange", DoubleValue(RANGE));
  YansWifiPhyHelper phy;
  phy.SetChannel(channel.Create());
  WifiMacHelper mac;
  mac.SetType("ns3::AdhocWifiMac");
  WifiHelper wifi;
  wifi.SetStandard(WIFI_STANDARD_80211b);
  wifi.SetRemoteStationManager("ns3::ConstantRateWifiManager", "DataMode", StringValue("DsssRate11Mbps"));
  NetDeviceContainer devices = wifi.Install(phy, mac, nodes);
  phy.EnablePcap("host", devices);
  InternetStackHelper internet;
  internet.SetRoutingHelper(AodvHelper());
  internet.Install(nodes);
  return Ipv4AddressHelper("10.0.0.0", "255.255.255.0").Assign(devices);
}

int main(int argc, char **argv) {
  CommandLine().Parse(argc, argv);
  sent << std::setprecision(12) << "time,host,id,destination,bytes\n";
  received << std::setprecision(12) << "time,host,id\n";
  positions << "time,host,x,y\n";

  NodeContainer nodes(HOSTS);
  Move(nodes);
  Ipv4InterfaceContainer addresses = Connect(nodes);
  LogPositions(nodes);
  for (uint32_t host = 0; host < FLOWS; host++) {
    uint32_t destination = HOSTS - 1 - host;
    OnOffHelper source("ns3::UdpSocketFactory", InetSocketAddress(addresses.GetAddress(destination), PORT));
    source.SetConstantRate(DataRate("16kb/s"), 512);
    ApplicationContainer sender = source.Install(nodes.Get(host));
    sender.Start(Seconds(1 + 0.1 * host));
    sender.Stop(Seconds(DURATION - 5));
    PacketSinkHelper sink("ns3::UdpSocketFactory", InetSocketAddress(Ipv4Address::GetAny(), PORT));
    ApplicationContainer receiver = sink.Install(nodes.Get(destination));
    sender.Get(0)->TraceConnectWithoutContext("Tx", MakeBoundCallback(&Sent, host, destination));
    receiver.Get(0)->TraceConnectWithoutContext("Rx", MakeBoundCallback(&Received, destination));
  }

  FlowMonitorHelper flows;
  flows.SetMonitorAttribute("MaxPerHopDelay", TimeValue(Seconds(DURATION)));  // It then waits for every packet.
  Ptr<FlowMonitor> monitor = flows.InstallAll();
  Simulator::Stop(Seconds(DURATION + 0.01));
  Simulator::Run();

  auto classifier = DynamicCast<Ipv4FlowClassifier>(flows.GetClassifier());
  for (const auto &[id, flow] : monitor->GetFlowStats()) {
    if (classifier->FindFlow(id).destinationPort == PORT) {
      std::cout << classifier->FindFlow(id).sourceAddress << ": " << flow.rxPackets << " of " << flow.txPackets
                << " packets, with a total delay of " << std::setprecision(12) << flow.delaySum.GetSeconds() << " s\n";
    }
  }
  Simulator::Destroy();
}

// ns-3's AODV or OLSR on a movement file of ns-2, for ns3.py, which gives the options.
// Prints the packets sent and delivered, and the transmissions of OLSR's HELLO and TC, all within the measured window.

#include <ns3/aodv-helper.h>
#include <ns3/command-line.h>
#include <ns3/config.h>
#include <ns3/double.h>
#include <ns3/inet-socket-address.h>
#include <ns3/internet-stack-helper.h>
#include <ns3/ipv4-address-helper.h>
#include <ns3/neighbor-cache-helper.h>
#include <ns3/ns2-mobility-helper.h>
#include <ns3/olsr-helper.h>
#include <ns3/olsr-routing-protocol.h>
#include <ns3/simulator.h>
#include <ns3/string.h>
#include <ns3/udp-socket-factory.h>
#include <ns3/yans-wifi-helper.h>

#include <fstream>
#include <iostream>
#include <map>

using namespace ns3;

namespace {

const uint16_t PORT = 9;
double windowStart, windowEnd, deadline;  // s
uint32_t payload;                         // bytes
std::map<uint64_t, double> underWay;      // the sending times of the measured packets, by their ids
int sent, delivered, hellos, topologyControls;

bool InWindow() {
    double now = Simulator::Now().GetSeconds();
    return windowStart <= now && now < windowEnd;
}

void Send(Ptr<Socket> socket, Ipv4Address destination) {
    auto packet = Create<Packet>(payload);
    if (InWindow()) {
        sent++;
        underWay[packet->GetUid()] = Simulator::Now().GetSeconds();
    }
    socket->SendTo(packet, 0, InetSocketAddress(destination, PORT));
}

void Receive(Ptr<Socket> socket) {
    while (auto packet = socket->Recv()) {
        auto entry = underWay.extract(packet->GetUid());
        delivered += entry && Simulator::Now().GetSeconds() - entry.mapped() <= deadline;
    }
}

void CountMessages(const olsr::PacketHeader&, const olsr::MessageList& messages) {
    if (!InWindow()) return;
    for (const auto& message : messages) {
        hellos += message.GetMessageType() == olsr::MessageHeader::HELLO_MESSAGE;
        topologyControls += message.GetMessageType() == olsr::MessageHeader::TC_MESSAGE;
    }
}

NetDeviceContainer InstallRadios(const NodeContainer& nodes, double range) {
    YansWifiChannelHelper channel;
    channel.SetPropagationDelay("ns3::ConstantSpeedPropagationDelayModel");
    channel.AddPropagationLoss("ns3::RangePropagationLossModel", "MaxRange", DoubleValue(range));
    YansWifiPhyHelper phy;
    phy.SetChannel(channel.Create());
    WifiMacHelper mac;
    mac.SetType("ns3::AdhocWifiMac");
    WifiHelper wifi;
    wifi.SetStandard(WIFI_STANDARD_80211b);
    StringValue rate("DsssRate2Mbps");
    wifi.SetRemoteStationManager(
        "ns3::ConstantRateWifiManager", "DataMode", rate, "ControlMode", rate, "NonUnicastMode", rate);
    return wifi.Install(phy, mac, nodes);
}

}  // namespace

int main(int argc, char** argv) {
    uint32_t hosts = 0;
    double range = 0;
    std::string protocol;
    CommandLine options;
    options.AddValue("protocol", "aodv or olsr", protocol);
    options.AddValue("hosts", "number of hosts", hosts);
    options.AddValue("range", "m", range);
    options.AddValue("payload", "bytes", payload);
    options.AddValue("start", "s: start of the measured window", windowStart);
    options.AddValue("end", "s: its end", windowEnd);
    options.AddValue("deadline", "s: largest delay of a delivery", deadline);
    options.Parse(argc, argv);

    NodeContainer nodes(hosts);
    Ns2MobilityHelper("movement.tcl").Install();
    auto radios = InstallRadios(nodes, range);
    InternetStackHelper stack;
    if (protocol == "aodv") {
        stack.SetRoutingHelper(AodvHelper());
    } else {
        stack.SetRoutingHelper(OlsrHelper());
    }
    stack.SetIpv6StackInstall(false);
    stack.Install(nodes);
    auto interfaces = Ipv4AddressHelper("10.0.0.0", "255.255.0.0").Assign(radios);
    NeighborCacheHelper().PopulateNeighborCache(interfaces);  // our simulator has no ARP
    Config::ConnectWithoutContextFailSafe("/NodeList/*/$ns3::olsr::RoutingProtocol/Tx", MakeCallback(CountMessages));

    std::vector<Ptr<Socket>> sockets;
    for (uint32_t host = 0; host < hosts; host++) {
        auto socket = Socket::CreateSocket(nodes.Get(host), UdpSocketFactory::GetTypeId());
        socket->Bind(InetSocketAddress(Ipv4Address::GetAny(), PORT));
        socket->SetRecvCallback(MakeCallback(Receive));
        sockets.push_back(socket);
    }

    std::ifstream packets("packets.txt");
    double time;
    uint32_t source, destination;
    while (packets >> time >> source >> destination) {
        Simulator::ScheduleWithContext(source, Seconds(time), Send, sockets[source], interfaces.GetAddress(destination));
    }

    Simulator::Stop(Seconds(windowEnd + deadline));
    Simulator::Run();
    Simulator::Destroy();
    std::cout << sent << ' ' << delivered << ' ' << hellos << ' ' << topologyControls << '\n';
}

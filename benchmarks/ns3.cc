// One of ns-3's routing protocols on a movement file of ns-2, for ns3.py, which gives the options.
// Prints as JSON the fates of the packets of the measured window, and the routing messages sent within it.

#include <ns3/aodv-helper.h>
#include <ns3/arp-cache.h>
#include <ns3/command-line.h>
#include <ns3/config.h>
#include <ns3/double.h>
#include <ns3/dsdv-helper.h>
#include <ns3/dsr-main-helper.h>
#include <ns3/flow-id-tag.h>
#include <ns3/inet-socket-address.h>
#include <ns3/internet-stack-helper.h>
#include <ns3/ipv4-address-helper.h>
#include <ns3/ipv4-interface.h>
#include <ns3/neighbor-cache-helper.h>
#include <ns3/ns2-mobility-helper.h>
#include <ns3/olsr-helper.h>
#include <ns3/olsr-routing-protocol.h>
#include <ns3/simulator.h>
#include <ns3/string.h>
#include <ns3/udp-socket-factory.h>
#include <ns3/wifi-mac.h>
#include <ns3/wifi-mpdu.h>
#include <ns3/yans-wifi-helper.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>

using namespace ns3;

namespace {

struct Measured {
    double sentAt;  // s
    std::string fate;
};

const uint16_t PORT = 9;
const uint32_t RADIO = 1;                 // the number of a host's interface, after its loopback
double windowStart, windowEnd, deadline;  // s
uint32_t payload;                         // bytes
std::map<uint32_t, Measured> measured;    // by the packets' tags
uint32_t packetCount, routingMessages;

bool InWindow() {
    double now = Simulator::Now().GetSeconds();
    return windowStart <= now && now < windowEnd;
}

void Send(Ptr<Socket> socket, Ipv4Address destination) {
    auto packet = Create<Packet>(payload);
    packet->AddByteTag(FlowIdTag(++packetCount));
    if (InWindow()) measured[packetCount] = {Simulator::Now().GetSeconds(), "no route"};
    socket->SendTo(packet, 0, InetSocketAddress(destination, PORT));
}

// Returns null unless the packet is a measured one that has yet to be delivered.
Measured* Pending(Ptr<const Packet> packet) {
    FlowIdTag tag;
    if (!packet->FindFirstMatchingByteTag(tag)) return nullptr;
    auto entry = measured.find(tag.GetFlowId());
    return entry == measured.end() || entry->second.fate == "delivered" ? nullptr : &entry->second;
}

void Receive(Ptr<Socket> socket) {
    while (auto packet = socket->Recv()) {
        if (auto entry = Pending(packet)) {
            entry->fate = Simulator::Now().GetSeconds() - entry->sentAt <= deadline ? "delivered" : "late";
        }
    }
}

void DroppedByRadio(WifiMacDropReason reason, Ptr<const WifiMpdu> frame) {
    if (auto entry = Pending(frame->GetPacket())) {
        entry->fate = reason == WIFI_MAC_DROP_REACHED_RETRY_LIMIT ? "not acknowledged" : "radio's queue";
    }
}

void DroppedByIp(const Ipv4Header&, Ptr<const Packet> packet, Ipv4L3Protocol::DropReason reason, Ptr<Ipv4>, uint32_t) {
    if (auto entry = Pending(packet)) entry->fate = reason == Ipv4L3Protocol::DROP_TTL_EXPIRED ? "loop" : "no route";
}

void CountPacket(Ptr<const Packet> packet, Ptr<Ipv4>, uint32_t interface) {
    FlowIdTag tag;
    routingMessages += InWindow() && interface == RADIO && !packet->FindFirstMatchingByteTag(tag);
}

// OLSR puts several messages into a packet.
void CountMessages(const olsr::PacketHeader&, const olsr::MessageList& messages) {
    if (InWindow()) routingMessages += messages.size();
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

void InstallRouting(const NodeContainer& nodes, const std::string& protocol) {
    InternetStackHelper stack;
    if (protocol == "aodv") stack.SetRoutingHelper(AodvHelper());
    if (protocol == "olsr") stack.SetRoutingHelper(OlsrHelper());
    if (protocol == "dsdv") stack.SetRoutingHelper(DsdvHelper());
    stack.SetIpv6StackInstall(false);
    stack.Install(nodes);
    if (protocol == "dsr") {  // a layer between IP and UDP
        DsrHelper dsr;
        DsrMainHelper().Install(dsr, nodes);
    }
}

// Our simulator has no ARP. The entries must be permanent: AODV matches a failed unicast to its neighbor only by an
// entry that is alive or permanent, and those of NeighborCacheHelper are neither.
void FillArpCaches(const NodeContainer& nodes, const Ipv4InterfaceContainer& interfaces) {
    NeighborCacheHelper().PopulateNeighborCache(interfaces);
    for (uint32_t host = 0; host < nodes.GetN(); host++) {
        auto cache = nodes.Get(host)->GetObject<Ipv4L3Protocol>()->GetInterface(RADIO)->GetArpCache();
        for (uint32_t other = 0; other < nodes.GetN(); other++) {
            if (other != host) cache->Lookup(interfaces.GetAddress(other))->MarkPermanent();
        }
    }
}

void Observe(const std::string& protocol) {
    Config::ConnectWithoutContext("/NodeList/*/DeviceList/*/Mac/DroppedMpdu", MakeCallback(DroppedByRadio));
    Config::ConnectWithoutContext("/NodeList/*/$ns3::Ipv4L3Protocol/Drop", MakeCallback(DroppedByIp));
    if (protocol == "olsr") {
        Config::ConnectWithoutContext("/NodeList/*/$ns3::olsr::RoutingProtocol/Tx", MakeCallback(CountMessages));
    } else {
        Config::ConnectWithoutContext("/NodeList/*/$ns3::Ipv4L3Protocol/Tx", MakeCallback(CountPacket));
    }
}

void PrintResult() {
    std::map<std::string, int> fates;
    for (const auto& [tag, entry] : measured) fates[entry.fate]++;
    std::cout << "{\"routing_messages\": " << routingMessages << ", \"fates\": {";
    const char* separator = "";
    for (const auto& [fate, count] : fates) {
        std::cout << separator << '"' << fate << "\": " << count;
        separator = ", ";
    }
    std::cout << "}}\n";
}

}  // namespace

int main(int argc, char** argv) {
    uint32_t hosts = 0;
    double range = 0;
    std::string protocol;
    CommandLine options;
    options.AddValue("protocol", "aodv, olsr, dsdv or dsr", protocol);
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
    InstallRouting(nodes, protocol);
    auto interfaces = Ipv4AddressHelper("10.0.0.0", "255.255.0.0").Assign(radios);
    FillArpCaches(nodes, interfaces);
    Observe(protocol);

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
    PrintResult();
    std::cout.flush();
    std::_Exit(0);  // without a teardown, in which the DSR of ns-3.37 aborts
}

// Saturated senders of 802.11a unicasts in ns-3, for bench_ns3.py. docs/results/validation.md lists the settings.
// Reads a line per host: x and y in m, and the number of its next hop or -1.
// Prints the frames per second that reach the ends of the routes.

#include <ns3/command-line.h>
#include <ns3/config.h>
#include <ns3/constant-position-mobility-model.h>
#include <ns3/double.h>
#include <ns3/simulator.h>
#include <ns3/string.h>
#include <ns3/uinteger.h>
#include <ns3/wifi-mac.h>
#include <ns3/wifi-mpdu.h>
#include <ns3/wifi-net-device.h>
#include <ns3/yans-wifi-helper.h>

#include <algorithm>
#include <iostream>

using namespace ns3;

namespace {

const double START = 0.5;               // s
const uint32_t PACKET = 1000 + 20 + 8;  // bytes, with the headers of IP and UDP
const uint16_t IPV4 = 0x0800;
NetDeviceContainer radios;
std::vector<int> nextHops;
int arrivals;

void Send(uint32_t host) {
    radios.Get(host)->Send(Create<Packet>(PACKET), radios.Get(nextHops[host])->GetAddress(), IPV4);
}

bool Receive(uint32_t host, Ptr<NetDevice>, Ptr<const Packet>, uint16_t, const Address&) {
    if (nextHops[host] >= 0) {
        Simulator::Schedule(MicroSeconds(30), Send, host);
    } else {
        arrivals += Simulator::Now().GetSeconds() >= START;
    }
    return true;
}

void Acknowledged(uint32_t host, Ptr<const WifiMpdu>) { Simulator::ScheduleNow(Send, host); }

void Dropped(uint32_t host, WifiMacDropReason, Ptr<const WifiMpdu>) { Simulator::ScheduleNow(Send, host); }

YansWifiChannelHelper ChannelOf(const std::string& model) {
    YansWifiChannelHelper channel;
    channel.SetPropagationDelay("ns3::ConstantSpeedPropagationDelayModel");
    if (model == "unit_disk") {
        channel.AddPropagationLoss("ns3::FixedRssLossModel", "Rss", DoubleValue(-50));
        channel.AddPropagationLoss("ns3::RangePropagationLossModel", "MaxRange", DoubleValue(150));
    } else {
        channel.AddPropagationLoss(
            "ns3::LogDistancePropagationLossModel", "Exponent", DoubleValue(2.5), "ReferenceLoss", DoubleValue(46.7));
        StringValue fading("ns3::NormalRandomVariable[Mean=0|Variance=4]");
        channel.AddPropagationLoss("ns3::RandomPropagationLossModel", "Variable", fading);
    }
    return channel;
}

NetDeviceContainer InstallRadios(const NodeContainer& nodes, const std::string& model, uint32_t rtsThreshold) {
    Config::SetDefault("ns3::WifiMacQueue::MaxSize", StringValue("65p"));
    Config::SetDefault("ns3::WifiMacQueue::MaxDelay", StringValue("1000s"));
    YansWifiPhyHelper phy;
    phy.SetChannel(ChannelOf(model).Create());
    phy.SetErrorRateModel("ns3::NistErrorRateModel");
    phy.SetPreambleDetectionModel("ns3::ThresholdPreambleDetectionModel", "MinimumRssi", DoubleValue(-88));
    phy.Set("CcaEdThreshold", DoubleValue(-88));
    phy.Set("CcaSensitivity", DoubleValue(-88));
    WifiMacHelper mac;
    mac.SetType("ns3::AdhocWifiMac");
    WifiHelper wifi;
    wifi.SetStandard(WIFI_STANDARD_80211a);
    StringValue rate("OfdmRate6Mbps");
    UintegerValue tries(8);
    wifi.SetRemoteStationManager(
        "ns3::ConstantRateWifiManager", "DataMode", rate, "ControlMode", rate, "MaxSsrc", tries, "MaxSlrc", tries,
        "RtsCtsThreshold", UintegerValue(rtsThreshold));
    return wifi.Install(phy, mac, nodes);
}

}  // namespace

int main(int argc, char** argv) {
    std::string model;
    uint32_t rtsThreshold = 65535;
    double seconds = 0;
    CommandLine options;
    options.AddValue("model", "unit_disk or log_distance", model);
    options.AddValue("rts", "bytes: the threshold for RTS and CTS", rtsThreshold);
    options.AddValue("seconds", "the measured time", seconds);
    options.Parse(argc, argv);

    NodeContainer nodes;
    double x, y;
    int nextHop;
    while (std::cin >> x >> y >> nextHop) {
        auto position = CreateObject<ConstantPositionMobilityModel>();
        position->SetPosition(Vector(x, y, 0));
        nodes.Create(1);
        nodes.Get(nextHops.size())->AggregateObject(position);
        nextHops.push_back(nextHop);
    }
    radios = InstallRadios(nodes, model, rtsThreshold);

    for (uint32_t host = 0; host < nodes.GetN(); host++) {
        radios.Get(host)->SetReceiveCallback(MakeBoundCallback(Receive, host));
        bool isSource = nextHops[host] >= 0 && std::count(nextHops.begin(), nextHops.end(), host) == 0;
        if (!isSource) continue;
        auto mac = DynamicCast<WifiNetDevice>(radios.Get(host))->GetMac();
        mac->TraceConnectWithoutContext("AckedMpdu", MakeBoundCallback(Acknowledged, host));
        mac->TraceConnectWithoutContext("DroppedMpdu", MakeBoundCallback(Dropped, host));
        for (int frame = 0; frame < 2; frame++) Simulator::ScheduleWithContext(host, Seconds(0), Send, host);
    }

    Simulator::Stop(Seconds(START + seconds));
    Simulator::Run();
    std::cout << arrivals / seconds << '\n';
    radios = {};
    Simulator::Destroy();
}

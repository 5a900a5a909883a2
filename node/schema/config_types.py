"""Written by `python -m roamcast.node.schema.generate` from schema/config.toml; do not edit."""
from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Keys:
    """The keys of a node's configuration with their defaults."""

    tree: str = "maodv"  # how the overlay tree is maintained; by default, the first choice that suits the strategy
    reconcile: str = "timed"  # how subscriptions are updated when the tree changes
    strategy: str = "adaptive"  # how far subscriptions and events travel; subscription by default if you choose one of the tree's protocols, such as reconcile or recovery
    forwarding: str = "identity"  # which subscriptions are forwarded
    advertisements: str = "off"  # whether subscriptions are routed by what publishers advertise
    recovery: str = "none"  # how lost events are recovered
    carry: str = "none"  # whether hosts carry events for others across partitions; a carrier that is alone sends fewer beacons
    optimize: str = "none"  # how the tree improves while it runs
    secret: str = ""  # passphrase of the group key; `emulated` for an experiment; empty: no authentication
    encryption: bool = False  # encrypt all messages with the group key, which adds 24 bytes to each datagram; needs the extra `encryption`
    signatures: bool = False  # publishers sign their events, and every node drops events without a valid signature; needs a group key
    time_scale: float = 1.0  # for slow radios, about 1 Mbit/s divided by their rate: multiplies all timers, and all durations here except traffic_interval, lease, refresh and the hop delays
    hello_interval: float = 0.5  # s: shortest beacon interval, +-10%
    beacon_backoff: bool = True  # lengthen the beacon interval if beacons would take over 5% of the airtime; with mpl, among many or unchanging neighbors; with carry, while nobody is in range; not in a fixed or colored tree
    hello_losses: int = 3  # minimum number of missed beacons in a row before a neighbor is dropped; up to 10 on a new or lossy link. The tree probes its links sooner
    hello_up: int = 3  # beacons needed, out of the last hello_window, to accept a neighbor
    hello_window: int = 8  # beacons remembered per neighbor
    rto_initial: float = 0.3  # s: initial retransmission timeout (RFC 6298)
    rto_min: float = 0.2  # s: minimum retransmission timeout
    rto_max: float = 0.5  # s: maximum retransmission timeout, to which a congested channel adds up to 0.5 s
    channel_window: int = 32  # maximum number of messages in flight on a link
    channel_queue: int = 1048576  # bytes: limit per link on events queued and in flight
    queue_delay: float = 0.3  # s: if events keep waiting longer than this for a link, the oldest are dropped; a single burst may wait five times as long
    channel_give_up: float = 1.0  # s: a link closes after this long without an acknowledgement, if 3 to 10 tries have failed; later if the channel is busy or the neighbor is still heard
    retransmission: bool = True  # retransmit events over tree links; if false, events and gossip are sent once
    ack_delay: float = 0.1  # s: how long an acknowledgement may wait to be piggybacked on another message
    multicast: bool = True  # use broadcasts on tree links: for several neighbors if that is cheaper, on a busy channel, and where unicasts fail
    base_rate: float = 6000000.0  # bit/s: broadcast rate that the node assumes, and `radio up` sets; in a scenario, the one in [radio]
    data_rate: float = 24000000.0  # bit/s: unicast rate that the node assumes, as for base_rate
    leader_interval: float = 2.0  # s: interval between the beacons that a leader sends down the tree
    leader_losses: int = 2  # missed leader beacons before the link to the parent is closed, plus 0.5 to 5 for depth and jitter
    parent_selection: str = "etx"  # how a node that has lost its parent finds and chooses a new one
    request_wait: float = 0.15  # s: how long to collect replies to the first route request; it doubles with each further one
    request_attempts: int = 3  # maximum number of route requests before an orphan makes itself leader
    request_hops: int = 8  # hop limit for a route request within a tree; it takes at most 17 hops in both trees together
    join_wait: float = 0.5  # s: how long to wait for the reply to a join request; proportionally longer beyond 10 hops
    merge_wait: float = 0.3  # s: how long a leader collects merge offers
    seeds: str = ""  # the brokers to contact first, as a list of ADDRESS or ADDRESS:PORT; in a scenario also hosts by id or name, and the first three if empty
    max_degree: int = 4  # maximum number of tree links of a broker on a fixed network; one of them is reserved for its parent
    backfill_window: float = 120.0  # s: the longest outage whose events are backfilled when hosts meet again, within cache_bytes; 0: no backfill
    location_tables: bool = False  # send subscriptions and events for an area only towards that area; areas work without the tables too
    location_margin: int = 50  # m: the grid size of the location tables, and about how far a broker moves between two updates
    overhearing: bool = True  # deliver an event that was heard on its way to others if the tree does not bring it within a second; not with recovery or order
    unsubscription_timer: float = 2.0  # s: T_u, the delay before a lost link's subscriptions are withdrawn
    subscription_timer: float = 2.0  # s: T_s, the delay before informed sends held-back subscriptions over a new link
    activate_wait: float = 0.5  # s: how long a new link's endpoint waits for ACTIVATE from the old endpoint
    path_wait: float = 3.0  # s: how long a broker on a reconfiguration path waits for the next message
    flush: str = "broadcast"  # how FLUSH spreads: to all brokers, piggybacked on subscriptions, or along the path
    order: str = "none"  # the order of events that a planned exchange of links keeps
    make_before_break: str = "off"  # whether a tree link that fades is exchanged while it still works
    weak_signal: float = -85.0  # dBm: a link is exchanged if its signal is about to fall below this; about 3 dB above the radio's sensitivity
    exchange_wait: float = 3.0  # s: how long a broker that is locked for an exchange waits for the next step before it falls back
    gossip_interval: float = 1.0  # s: interval between gossip rounds, +-10%
    gossip_adaptive: bool = False  # idle rounds lengthen the interval, by a factor of up to 16
    gossip_forward: float = 0.9  # P_forward: probability that a broker forwards pushed gossip, and that a subscriber forwards a pull
    gossip_subscribers: float = 0.5  # combined: share of the rounds that try subscribers first; the other pull steps in if there is nobody to ask
    lost_patience: float = 30.0  # s: how long to keep requesting a lost event; with push, only how long to wait for each answer
    carry_lifetime: float = 3600.0  # s: how long after its publication an event is carried, unless it has its own lifetime
    spray_copies: int = 8  # hosts that carry each event, including its publisher
    cache_bytes: int = 2097152  # bytes: size of the event store for backfill, recovery, carrying and retained events; an event counts as 200 bytes more than its content
    cache_lifetime: float = 120.0  # s: how long after its publication an event can be recovered from a cache
    cache_eviction: str = "fifo"  # which event of its largest class a full store evicts: the oldest or a random one
    flood_rate: int = 0  # events per second that a flooding node rebroadcasts, in bursts of twice as many; 0: no limit
    flood_copies: int = 3  # copies of an event, including the first, that cancel its rebroadcast
    flood_probability: float = 0.7  # probability that a node rebroadcasts an event
    flood_beacons: bool = True  # send beacons while flooding, for roaming clients and the analysis of a field test; off by default in a scenario without roaming; a group key always needs beacons
    announce_interval: float = 2.0  # s: time after which a node without a tree repeats its subscriptions in a beacon
    forward_delay: float = 0.04  # s: delay of a rebroadcast at a node that has met no subscriber within contact_memory; up to a quarter of it is added as jitter
    contact_memory: float = 30.0  # s: time since the last contact with a subscriber at which the estimated distance reaches its maximum
    horizon: int = 2  # hops: how far a subscription spreads; 0: purely probabilistic routing
    link_fraction: float = 0.5  # minimum share of a node's other links that an event takes, rounded up; 0: purely deterministic routing
    digest: bool = True  # use digests in beacons to compare and repair subscription tables
    lease: float = 30.0  # s: leasing period; an entry that is not renewed expires after one to two of these
    refresh: float = 10.0  # s: interval at which every subscription is renewed
    variant: int = 1  # variant of leased covering and merging; 2 sends fewer renewals, but a wrong entry can cut off intact subscriptions
    hierarchical: bool = False  # with leased or wrapped routing, subscriptions go only up to the root, and so do all events
    diameter: int = 0  # hops on the longest path that the tree will ever have; 0: one less than the scenario's brokers, which the colored tree does not accept
    root: int = 0  # id of the colored tree's root
    max_children: int = 8  # a broker of the colored tree with this many children redirects newcomers to one of them; over radio it accepts those that find no other parent
    max_links: int = 64  # a broker with this many tree links takes no further child; a host that hears no other broker then stays out of the tree
    hop_delay_min: float = 0.0  # s: shortest time that a message is assumed to take over one tree link; it delays nothing
    hop_delay_max: float = 0.25  # s: longest time that a message is assumed to take over one tree link; a slower message counts as a fault
    optimize_interval: float = 5.0  # s: interval at which a broker announces its costs and interests to nearby brokers
    optimize_hops: int = 3  # eta: tree hops within which a broker looks for a better link
    optimize_lifetime: float = 6.0  # s: how long another broker's Bloom filter stays valid
    optimize_history: int = 6  # intervals for which the id of a consumed event stays in the cache
    optimize_cache: int = 512  # maximum number of event ids in that cache
    optimize_filter: int = 768  # bytes: size of the cache's Bloom filter, the same on all nodes; 1.5 bytes per id give about 0.3% false positives
    associativity_metric: str = "intersection"  # the metric that a broker tries to raise
    associativity_drop: str = "weakest"  # which link a new one replaces
    max_devices: int = 64  # roaming clients for which a broker holds a session; a new one replaces the one that has been away longest, or is refused if all are attached
    client_buffer: int = 294912  # bytes: size of the event buffer for each roaming client, in which an event counts as at least 128 bytes; the oldest events are dropped first
    client_age: float = 120.0  # s: how long a broker keeps a roaming client's events, and its session while it is away
    handoff_wait: float = 2.0  # s: how long a new broker waits for previous brokers to hand over a roaming client's events
    roam_margin: float = 0.3  # how much better a roaming client must hear another broker before it moves, as a share of beacons
    roam_dwell: float = 2.0  # s: how long the other broker must stay better by roam_margin before the client moves
    traffic_interval: float = 1.0  # s: interval between traffic records
    preset: str = "none"  # changes the defaults of other keys; keys that you set take precedence

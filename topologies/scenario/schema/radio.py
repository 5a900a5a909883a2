"""[radio]: how far frames reach and how long they take, for all worlds that model the radio."""

import math
from typing import Annotated, Any, Literal, Self

from pydantic import Discriminator, Field, Tag, model_validator

from roamcast.mobility.io.options import TableOptions
from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES, STANDARDS, Phy
from roamcast.topologies.scenario.schema.base import AsTuple, Host, Moment, NotNegative, Section, Share
from roamcast.topologies.scenario.schema.fading import LogNormalFading, NakagamiFading
from roamcast.topologies.scenario.schema.obstacles import Obstacles

LINK_EXISTS = 0.1  # a radio link "exists" while a base-rate frame is received with this probability
LINK_STRONG = 0.5  # a link that exists is weak below this probability
TAIL = 3.0  # standard deviations of shadowing and fading beyond which no frame is received
EDGE_MARGIN = 1e-6  # dB added to a power that is derived from a range, so that rounding keeps its edge in range
NOISE_MARGIN = 6.0  # dB by which the noise lies below the sensitivity


def link_exists(probability: float) -> bool:
    """Return whether a link counts as up with this reception probability, allowing for rounding."""
    return probability >= LINK_EXISTS - 1e-12


def link_is_weak(probability: float) -> bool:
    """Return whether a link with this reception probability exists, but loses most frames."""
    return link_exists(probability) and probability < LINK_STRONG


class RadioLink(Section):
    """[[radio.links]]: one direction between two hosts that has a fixed loss, at any distance."""

    from_: Host = Field(alias="from", description="the sender, by id or name")
    to: Host = Field(description="the receiver, by id or name")
    loss: Share = Field(description="share of frames lost in this direction, instead of radio.loss; 1 cuts it")


# The tag of the list names a key of RadioLink, by which error messages find that table.
Links = Annotated[
    Annotated[Annotated[tuple[RadioLink, ...], AsTuple], Tag("<loss>")] | Annotated[str, Tag("<file>")],
    Discriminator(lambda value: "<file>" if isinstance(value, str) else "<loss>"),
]


class LinksOptions(TableOptions):
    """[radio.links_options]: how to read radio.links, where its content does not say."""

    start: Moment | None = Field(
        None,
        description="s: the time in the table at which the run begins; "
        "with dates, a date, a time of day or the time since the first; by default the movement's",
    )
    max_gap: float | None = Field(None, gt=0, description="s: a link ends after this time without a row")
    gaps: Literal["stay"] | None = Field(None, description="a link keeps its quality although a log stops listing it")


class AnyRadio(Section):
    """The keys that all models of the radio have."""

    base_rate: float = Field(6e6, ge=1e3, le=1e11, description="bit/s: rate of broadcasts")
    data_rate: float = Field(24e6, ge=1e3, le=1e11, description="bit/s: rate of unicasts; the highest, if it adapts")
    standard: Literal["802.11a", "802.11b", "802.11g", "802.11p"] = Field(
        "802.11a", description="sets the timing, and the defaults of the rates, reference_loss and sensitivity"
    )
    retries: int = Field(7, ge=0, le=100, description="retries of a unicast that is not acknowledged")
    rts_threshold: int | None = Field(
        None,
        ge=0,
        le=65535,
        description="bytes: a longer unicast frame begins with [RTS and CTS](../concepts/radio.md#rts-and-cts); "
        "0 is all of them, and by default none does",
    )
    header_bytes: int = Field(
        OVERHEAD_BYTES,
        ge=0,
        le=1000,
        description="bytes of 802.11, IP and UDP that count toward each datagram's airtime",
    )
    queue: int = Field(64, ge=1, le=100_000, description="frames that may wait at a radio; more are dropped")
    loss: Share = Field(0.0, description="share of frames lost in addition to propagation")
    carrier_sense: bool = Field(True, description="one transmission at a time around a sender; overlaps collide")
    delay: float = Field(0.0, ge=0, le=10, description="s: between a frame's end and its delivery to the node")
    links: Links = Field((), description="links with their own quality: a [file](formats/links.md), or [[radio.links]]")
    links_options: LinksOptions | None = Field(
        None, description="how to read the file of links: the table [radio.links_options]"
    )
    # The defaults of ns-3's WifiRadioEnergyModel, from Halperin et al., "Demystifying 802.11n power consumption", 2010.
    tx_consumption: NotNegative = Field(1.14, description="W: power that a radio draws while it transmits")
    rx_consumption: NotNegative = Field(0.94, description="W: power that a radio draws while it receives")
    idle_consumption: NotNegative = Field(0.82, description="W: power that a radio draws at other times")

    @model_validator(mode="before")
    @classmethod
    def _apply_standard(cls, table: Any) -> Any:
        if not isinstance(table, dict) or (phy := STANDARDS.get(str(table.get("standard")))) is None:
            return table
        fields = cls.model_fields
        return {
            key: value for key, value in phy._asdict().items() if key in fields and value != fields[key].default
        } | table

    @property
    def phy(self) -> Phy:
        return STANDARDS[self.standard]


class UnitDiskRadio(AnyRadio):
    """Everything within range is received, nothing beyond."""

    model: Literal["unit_disk"] = Field("unit_disk", description="received within range, not beyond")
    range: float = Field(150.0, ge=1e-2, le=1e6, description="m: two hosts at most this far apart are in range")


class LogDistanceRadio(AnyRadio):
    """Log-distance path loss with log-normal shadowing; reception falls smoothly with distance.

    The defaults are an 802.11a radio near the ground; docs/concepts/radio.md has their sources.
    """

    model: Literal["log_distance"] = Field("log_distance", description="path loss grows with the log of distance")
    tx_power: float = Field(16.0, ge=-100, le=100, description="dBm: power of the sender, antennas included")
    range: float | None = Field(
        None, ge=1e-2, le=1e6, description="m: sets tx_power so that half of the broadcasts reach this far in the open"
    )
    carrier_sense_range: float | None = Field(
        None,
        ge=1e-2,
        le=1e6,
        description="m: hosts defer to senders this far away, and frames collide by "
        "[ns-2's rules](../concepts/radio.md#carrier-sense-range); ns-2 has 550",
    )
    reference_loss: float = Field(46.7, ge=0, le=200, description="dB: path loss at reference_distance")
    reference_distance: float = Field(
        1.0, ge=1e-3, le=1e4, description="m: distance up to which the loss does not grow"
    )
    exponent: float = Field(2.5, ge=1, le=10, description="path loss exponent; 2 is free space")
    shadowing: float = Field(4.0, ge=0, le=30, description="dB: standard deviation over pairs and time; 0 is none")
    coherence: float = Field(
        30.0,
        gt=0,
        le=1e6,
        description="s: shadowing keeps about a third of its correlation after this time, and none after twice that",
    )
    fading: NotNegative = Field(2.0, le=30, description="dB: width of the reception curve, frame by frame")
    nakagami_m: float | None = Field(
        None, ge=0.5, le=1000, description="shape of Nakagami fading, which then replaces `fading`; 1 is Rayleigh"
    )
    sensitivity: float = Field(
        -88.0, ge=-200, le=50, description="dBm: the weakest signal that is sensed or received; the noise is 6 dB lower"
    )
    adaptive_rate: bool = Field(True, description="on weak links, unicasts slow down from data_rate to base_rate")
    data_sensitivity: float | None = Field(
        None, ge=-200, le=50, description="dBm: if given, unicasts always use data_rate and need this power"
    )
    obstacles: Obstacles | None = Field(None, description="buildings and terrain: the table [radio.obstacles]")

    @model_validator(mode="after")
    def _derive_power(self) -> Self:
        if self.range is not None and "tx_power" not in self.model_fields_set:
            vars(self)["tx_power"] = self.power_for(self.range)  # the table is frozen
        return self

    def power_for(self, distance: float) -> float:
        """Return the transmit power (dBm) with which half of the broadcasts reach `distance` (m) in the open."""
        loss = self.reference_loss + 10 * self.exponent * math.log10(max(distance / self.reference_distance, 1.0))
        if self.ground_gain is not None:
            loss = max(loss, 40 * math.log10(distance) - self.ground_gain)
        return self.broadcast_sensitivity - self.fading_model.quantile(0.5) + loss + EDGE_MARGIN

    @property
    def ground_gain(self) -> float | None:
        """The antennas' height gain (dB) in the two-ray model, or None without a ground reflection."""
        return None

    def distance_at(self, loss: float) -> float:
        """Return the distance (m) at which the mean path loss reaches `loss` (dB)."""
        direct = self.reference_distance * math.pow(10, max(loss - self.reference_loss, 0.0) / (10 * self.exponent))
        return direct if self.ground_gain is None else min(direct, math.pow(10, (loss + self.ground_gain) / 40))

    @property
    def fading_model(self) -> LogNormalFading | NakagamiFading:
        """The distribution of the gain that each frame draws."""
        return LogNormalFading(self.fading) if self.nakagami_m is None else NakagamiFading(self.nakagami_m)

    @property
    def noise_floor(self) -> float:
        """The noise power, in dBm."""
        return self.sensitivity - NOISE_MARGIN

    @property
    def carrier_sense_threshold(self) -> float | None:
        """The power (dBm) that half of the frames have at `carrier_sense_range`, or None if no such range applies."""
        if self.carrier_sense_range is None or not self.carrier_sense:
            return None
        return self.broadcast_sensitivity + self.tx_power - self.power_for(self.carrier_sense_range)

    @property
    def broadcast_sensitivity(self) -> float:
        """The mean power (dBm) at which half of the broadcasts are received."""
        return max(self.sensitivity, self.noise_floor + self.phy.min_sinr(self.base_rate))

    @property
    def unicast_sensitivity(self) -> float:
        """The mean power (dBm) at which half of the unicasts are received, at their most robust rate."""
        return max(self.sensitivity, self.noise_floor + min(self.unicast_rates().values()))

    def unicast_rates(self) -> dict[float, float]:
        """Return the SINR (dB) needed by each rate (bit/s) that unicasts may use."""
        if self.data_sensitivity is not None:
            return {self.data_rate: self.data_sensitivity - self.noise_floor}
        slower = (self.base_rate, *self.phy.sinr) if self.adaptive_rate else ()
        rates = [rate for rate in slower if self.base_rate <= rate < self.data_rate]
        return {rate: self.phy.min_sinr(rate) for rate in (*rates, self.data_rate)}


class TwoRayGroundRadio(LogDistanceRadio):
    """Free space up to the crossover distance, and a loss that grows with d ** 4 beyond, as in ns-2 and ns-3.

    Source: Rappaport, "Wireless communications", section 4.6.
    """

    model: Literal["two_ray_ground"] = Field(  # type: ignore[assignment]
        "two_ray_ground", description="free space, and a ground reflection at long distances"
    )
    antenna_height: float = Field(1.5, ge=0.01, le=1e4, description="m: height of every antenna above the ground")
    exponent: float = Field(2.0, ge=1, le=4, description="path loss exponent up to the crossover distance")
    shadowing: float = Field(0.0, ge=0, le=30, description="dB: standard deviation over pairs and time; 0 is none")
    fading: NotNegative = Field(0.0, le=30, description="dB: width of the reception curve, frame by frame")

    @property
    def ground_gain(self) -> float:
        return 40 * math.log10(self.antenna_height)


def _kind(table: object) -> str | None:
    if isinstance(table, Section):
        return f"<{getattr(table, 'model')}>"
    return f"<{table.get('model', 'unit_disk')}>" if isinstance(table, dict) else None


Radio = Annotated[
    Annotated[UnitDiskRadio, Tag("<unit_disk>")]
    | Annotated[LogDistanceRadio, Tag("<log_distance>")]
    | Annotated[TwoRayGroundRadio, Tag("<two_ray_ground>")],
    Discriminator(_kind),
]

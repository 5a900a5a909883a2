"""Token buckets, message classes and the `limit_reached` record."""

from roamcast.node.util.ratelimit import LOG_INTERVAL, MAX_TRACKED, Limit, Rate, RateLimiter, TokenBucket


class Runtime:
    def __init__(self):
        self.time = 0.0
        self.records = []

    def now(self):
        return self.time

    def record(self, kind, **fields):
        self.records.append({"kind": kind, **fields})


def test_a_bucket_refills_up_to_its_burst():
    bucket = TokenBucket(Rate(burst=4, per_second=2), now=0.0)
    assert bucket.try_consume(4, 0.0)
    assert not bucket.try_consume(1, 0.25)
    assert bucket.try_consume(1, 0.5)
    assert bucket.available(100.0) == 4


def test_an_overdraft_adds_to_the_delay():
    bucket = TokenBucket(Rate(burst=4, per_second=2), now=0.0)
    assert bucket.delay(1, 0.0) == 0
    bucket.consume(7, 0.0)
    assert bucket.delay(1, 0.0) == 2.0


def test_a_new_rate_applies_from_now_on_and_keeps_a_debt():
    bucket = TokenBucket(Rate(burst=4, per_second=2), now=0.0)
    bucket.consume(10, 0.0)
    bucket.set_rate(Rate(burst=4, per_second=1), 1.0)
    assert bucket.delay(0, 1.0) == 4.0


def test_a_smaller_burst_loses_tokens_and_a_larger_one_adds_none():
    bucket = TokenBucket(Rate(burst=4, per_second=2), now=0.0)
    for burst in (1, 8):
        bucket.set_rate(Rate(burst, per_second=2), 10.0)
        assert bucket.available(10.0) == 1


def test_both_rates_apply_and_a_refusal_charges_neither():
    env = Runtime()
    limiter = RateLimiter(env, {"pings": Limit(per_neighbor=Rate(2, 0.5), total=Rate(3, 8))})
    assert [limiter.allow("pings", node) for node in (1, 1, 1, 2, 2)] == [True, True, False, True, False]
    env.time = 0.125
    assert limiter.allow("pings", 2)
    assert env.records == [{"kind": "limit_reached", "name": "pings", "limit": 1, "detail": "neighbor 1"}]


def test_records_are_throttled_per_name():
    env = Runtime()
    limiter = RateLimiter(env)
    for env.time in (0.0, LOG_INTERVAL - 1, LOG_INTERVAL):
        limiter.limit_reached("a", 1)
        limiter.limit_reached("b", 1)
    assert "".join(record["name"] for record in env.records) == "abab"


def test_fake_ids_use_bounded_memory():
    limiter = RateLimiter(Runtime())
    for node in range(2 * MAX_TRACKED):
        assert limiter.allow("route_requests", node)
        assert limiter.should_log(node)
    assert len(limiter._per_neighbor) == len(limiter._logged_at) == MAX_TRACKED


def test_a_configured_class_charges_its_cost_and_belongs_to_one_limiter():
    env = Runtime()
    limits = {"pings": Limit(total=Rate(1, 1))}
    limiter = RateLimiter(env, limits)
    limiter.configure("bytes", Limit(per_neighbor=Rate(10, 2), total=Rate(100, 30.5)))
    assert [limiter.allow("bytes", cost=cost) for cost in (60, 41, 40)] == [True, False, True]
    assert env.records == [{"kind": "limit_reached", "name": "bytes", "limit": 31, "detail": None}]
    assert (limiter.allow("pings"), list(limits)) == (True, ["pings"])


def test_each_class_has_its_own_bucket_for_a_neighbor_and_none_applies_unless_enforced():
    limiter = RateLimiter(Runtime(), dict.fromkeys("ab", Limit(per_neighbor=Rate(1, 1))))
    assert [limiter.allow(name, 0) for name in "abab"] == [True, True, False, False]
    limiter.enforced = False
    assert limiter.allow("a", 0)

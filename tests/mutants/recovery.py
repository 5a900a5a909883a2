"""Mutants of node/recovery."""

from __future__ import annotations

from tests.mutants import listed

_FILES = {  # file -> (fault, old text, new text)
    "gossip": [
        ("the tree delivers a recovered event again", "if clients and self._recovered", "if False and self._recovered"),
        ("recovered events are not remembered", "self._recovered.add_if_new(*key_of(event), published_at)", "pass"),
        ("unsolicited replies are accepted", "elif loss is None:", "elif False:"),
        ("the age of a reply is ignored", " - message.age / 1000", ""),
        ("gossip has no rate limit", 'dropped("flooded")\n            return False', 'dropped("flooded")'),
        ("a digest may have any size", "if too_large(digest):", "if False:"),
        ("gossip returns along its route", " and hop.other_end(self._local) not in route", ""),
        ("gossip takes one link only", " or self._rng.random() < 0.5", ""),
        ("gossip takes all links", "self._rng.random() < 0.5", "True"),
        ("the interval grows despite losses", "self._idle = False", "pass"),
        ("the hops of a reply are not counted", " + len(route) - 1", ""),
        ("the interval is always adaptive", "if self._adaptive:", "if True:"),
        ("the interval grows without limit", "self._base * MAX_BACKOFF", "1e99"),
    ],
    "pull": [
        ("the loss of a last event is not detected", "(*gap, number)", "gap"),
        ("gaps are not detected", "gap if received else (*gap, number)", "() if received else (number,)"),
        ("the baseline counts as a loss", "is_baseline or ", ""),
        ("losses outlive their subscription", "self.lost.remove_pattern(key)", "pass"),
        ("a publisher announces no baseline", "self._latest.update((key, *", "((key, *"),
        ("gaps of remote patterns count as losses", " or not self._table.is_local(counter[0])", ""),
        ("counters are not forwarded", "self._announcer.announce(counter, link)", "pass"),
    ],
    "counters": [
        ("the first number of a gap is skipped", "highest + 1", "highest + 2"),
        ("a gap may have any length", "max(highest + 1, number - MAX_GAP)", "highest + 1"),
        ("the same patterns are always counted", "sequence * MAX_TAGS % len(keys)", "0"),
        ("withdrawn patterns are not counted", "self._withdrawn[pattern.hash] =", "return"),
        ("an evicted counter restarts at zero", "put(key, self._last_sequence)", "put(key, 0)"),
        ("counters go to unsubscribed links", " if counter[0] in subscribed", ""),
        ("counters return to their sender", "if link != in_link:", "if True:"),
        ("a new link gets no counters", "(key))\n            self._schedule(ANNOUNCE_DELAY)", "(key))"),
    ],
    "lost": [
        ("losses never expire", "while self._losses and", "while False and"),
        ("the lost buffer is unbounded", "BoundedDict(MAX_LOSSES)", "BoundedDict(2**32)"),
    ],
    "cache": [
        ("a scan skips an event", "new.serial <= scanned", "new.serial <= scanned + 1"),
    ],
    "../store": [
        ("events never expire", "entry.pool is not None and entry.expires_at >= self._now()", "entry.pool is not None"),
        ("local events are evicted first", "pool = self._transit\n", "pool = self._local\n"),
        ("transit events evict local ones", " or target is self._transit", ""),
        ("the store has no byte limit", "while self.bytes + size > self.max_bytes:", "while False:"),
        ("removal frees no bytes", "self.bytes -= entry.size", "pass"),
    ],
    "push": [
        ("outstanding requests are repeated", "now - loss.requested_at >= timeout", "True"),
        ("P_forward is inverted", "< self._config.gossip_forward", ">= self._config.gossip_forward"),
        ("the request table is unbounded", "BoundedDict(MAX_LOSSES)", "BoundedDict(2**32)"),
    ],
    "subscriber_pull": [
        ("subscribers always forward", "self._is_subscribed(key)", "False"),
        ("subscriber pull stops at the first broker", "remaining.append(identifier)", "pass"),
        ("supplied events stay in the digest", "else:", "if True:"),
    ],
    "publisher_pull": [
        ("publisher pull stops at the first broker", "remaining.append((key, number))", "pass"),
        ("no route is learned", "self._routes.put(route[0], route[::-1])", "pass"),
    ],
    "combined": [("gossip_subscribers is ignored", "pulls.reverse()", "pass")],
    "replies": [
        ("every repeated request gets a reply", "key in self._replied_at", "False"),
        ("replies are not paced", "call_later(BATCH_INTERVAL", "call_later(0.0"),
        ("replies carry no age", "age_of(published_at, self._env.now())", "0"),
        ("the reply queue is unbounded", "len(self._queue) >= MAX_QUEUED_REPLIES or ", ""),
    ],
    "digest": [
        ("a digest may have any number of groups", "len(digest) > MAX_GROUPS or ", ""),
        ("prefixes take no space", "size += HASH_PREFIX_BYTES", "HASH_PREFIX_BYTES"),
        ("older events are never announced", "MAX_IDENTIFIERS - half", "0"),
    ],
}
_EQUIVALENT = {"counters go to unsubscribed links": "closed channels drop them, and other receivers detect no loss"}
MUTANTS = [mutant._replace(equivalent=_EQUIVALENT.get(mutant.name, "")) for mutant in listed(_FILES, "node/recovery/")]

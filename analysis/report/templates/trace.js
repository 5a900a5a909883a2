// The traces of events (event_traces.py): their hops for the playback, and the selected one as a picture and a list.
// It also draws the selected disruption on the map. Times are in 0.0001 s since the event's publication.
"use strict";
(() => {
  const { data, theme, element, hostName: name } = player;
  const ARRIVALS = ["received", "duplicate", "overheard", "partly_received"];
  let highlighted = null; // the index of a transmission of the selected event

  // Return an event's transmissions, each with a list of receptions.
  function transmissions(event) {
    return event.sent.map(([start, duration, sender, attempt, ...groups], index) => {
      const receptions = [];
      for (const [code, ...hosts] of groups.sort((a, b) => a[0] - b[0])) {
        const outcome = data.receptions[code];
        const step = outcome === "collided" ? 2 : 1;
        for (let k = 0; k < hosts.length; k += step)
          receptions.push({ host: hosts[k], outcome, interferer: step > 1 ? hosts[k + 1] : null });
      }
      return { index, start, end: start + duration, sender, attempt, receptions };
    });
  }

  for (const { t, source, deliveries, sent } of Object.values(data.events)) {
    const add = (from, until, near, far, arrived) =>
      player.moves.push({ from: (t + from) / 100, until: (t + until) / 100, near, far, arrived });
    add(0, 0, source, source, false);
    for (const { start, end, sender, receptions } of transmissions({ sent }))
      for (const { host, outcome } of receptions) if (outcome === "received") add(start, end, sender, host, true);
    for (let k = 0; k < deliveries.length; k += 2)
      add(deliveries[k], deliveries[k], deliveries[k + 1], deliveries[k + 1], true);
  }
  player.moves.sort((a, b) => a.from - b.from);

  // Return the selected event's transmissions, the one that brought each host its first copy, and the hosts through
  // which the event came to the subscriber, or else to the failed hop.
  function traceOf({ event, node, near }) {
    const { source } = data.events[event];
    const sent = transmissions(data.events[event]);
    const first = new Map();
    for (const one of sent)
      for (const { host, outcome } of one.receptions)
        if (outcome === "received" && host !== source && !first.has(host)) first.set(host, one);
    const route = [first.has(node) ? node : (near ?? source)];
    while (first.has(route[0]) && !route.includes(first.get(route[0]).sender)) route.unshift(first.get(route[0]).sender);
    // A failure matters while its receiver lacks the event.
    const lacks = (host, t) => host !== source && !(first.get(host)?.start < t);
    const failures = sent.flatMap((one) =>
      one.receptions
        .filter(({ host, outcome }) => !ARRIVALS.includes(outcome) && lacks(host, one.start))
        .filter(({ host }) => !first.has(host) || route.includes(host))
        .map((reception) => ({ ...one, ...reception })),
    );
    return { sent, first, route, failures };
  }

  // ---- the picture
  function stroke(ctx, points, color, width, dash = []) {
    if (points.length < 2 || points.some((p) => !p)) return;
    ctx.strokeStyle = color;
    ctx.lineWidth = width;
    ctx.setLineDash(dash);
    ctx.beginPath();
    points.forEach((p) => ctx.lineTo(...p));
    ctx.stroke();
    ctx.setLineDash([]);
  }

  // Return the point that lies `gap` pixels before `to`, but beyond the middle of the line.
  function before(from, to, gap) {
    const share = Math.min(0.4, gap / (Math.hypot(to[0] - from[0], to[1] - from[1]) || 1));
    return [to[0] + share * (from[0] - to[0]), to[1] + share * (from[1] - to[1])];
  }

  function arrow(ctx, from, to, color, width) {
    if (!from || !to) return;
    const tip = before(from, to, 12);
    const angle = Math.atan2(to[1] - from[1], to[0] - from[0]);
    const barb = (turn) => [tip[0] - 9 * Math.cos(angle + turn), tip[1] - 9 * Math.sin(angle + turn)];
    stroke(ctx, [from, tip], color, width);
    stroke(ctx, [barb(0.45), tip, barb(-0.45)], color, width);
  }

  function failedHop(ctx, from, to, width) {
    if (!from || !to) return;
    const [x, y] = before(from, to, 34);
    const r = 3 + width;
    stroke(ctx, [from, to], theme.bad, width, [7, 6]);
    for (const [color, extra] of [[theme["host-edge"], 4], [theme.bad, 0.5]])
      for (const slope of [r, -r]) stroke(ctx, [[x - r, y - slope], [x + r, y + slope]], color, width + extra);
  }

  function ring(ctx, point, radius, color, dash = []) {
    if (!point) return;
    ctx.strokeStyle = color;
    ctx.lineWidth = 3;
    ctx.setLineDash(dash);
    ctx.beginPath();
    ctx.arc(...point, radius, 0, 2 * Math.PI);
    ctx.stroke();
    ctx.setLineDash([]);
  }

  player.drawSelection = (ctx, pixels) => (player.selection.kind ? drawDisruption : drawEvent)(ctx, pixels);

  // Draw the selected disruption as it stands at the clock's time: who is cut off, the lost links and the new ones.
  function drawDisruption(ctx, pixels) {
    const { t, links, newLinks } = player.selection;
    const now = Math.round(100 * player.now);
    for (const host of player.cutOffNow(player.selection)) ring(ctx, pixels[host], 14, theme.bad, [5, 4]);
    for (const [i, j, until] of links) if (t <= now && now < until) failedHop(ctx, pixels[i], pixels[j], 3.5);
    for (const [i, j, from, until] of newLinks)
      if (from <= now && now < until) stroke(ctx, [pixels[i], pixels[j]], theme.warm, 5);
    if (!player.step) return;
    const [, , host, received = [], missed = []] = player.step;
    for (const other of missed) failedHop(ctx, pixels[host], pixels[other], 2);
    for (const other of received) arrow(ctx, pixels[host], pixels[other], theme.ink, 2.5);
    ring(ctx, pixels[host], 18, theme.ink);
  }

  // Draw the selected event: all of it in a still picture, and during the playback what has happened so far.
  function drawEvent(ctx, pixels) {
    const { event, node, near, far, path, reason } = player.selection;
    const { t, source, deliveries } = data.events[event];
    const { sent, first, route, failures } = traceOf(player.selection);
    const now = player.isPlaying() ? 100 * player.now - t : Infinity;
    if (highlighted !== null) {
      ctx.globalAlpha = 0.35;
      const { sender, receptions } = sent[highlighted];
      for (const { host } of receptions) stroke(ctx, [pixels[sender], pixels[host]], theme.bound, 14);
      ctx.globalAlpha = 1;
    }
    if (path && near !== null) stroke(ctx, path.slice(path.indexOf(far)).map((h) => pixels[h]), theme.bad, 2, [2, 6]);
    for (const [host, { start, sender }] of first) {
      const isOnRoute = route.includes(host);
      if (start <= now) arrow(ctx, pixels[sender], pixels[host], isOnRoute ? theme.ink : theme.faint, isOnRoute ? 3.5 : 1.5);
    }
    for (const { start, sender, host, interferer } of failures) {
      if (start > now) continue;
      if (interferer !== null) stroke(ctx, [pixels[interferer], pixels[host]], theme.bound, 3, [1, 6]);
      failedHop(ctx, pixels[sender], pixels[host], 2);
    }
    if (near !== null && now === Infinity) failedHop(ctx, pixels[near], pixels[far], 3.5);
    for (let k = 0; k < deliveries.length; k += 2)
      if (deliveries[k] <= now) ring(ctx, pixels[deliveries[k + 1]], 12, theme.good);
    ring(ctx, pixels[source], 17, theme.ink);
    ring(ctx, pixels[node], 17, reason === null ? theme.good : theme.bad, [5, 4]);
  }

  // ---- the list
  function describeReceptions({ receptions }) {
    const groups = new Map(); // the hosts' names, by outcome and interferer
    for (const { host, outcome, interferer } of receptions) {
      const other = interferer === null ? "" : interferer === host ? " with its own frame" : ` with ${name(interferer)}`;
      const key = JSON.stringify([outcome, other]);
      groups.set(key, [...(groups.get(key) ?? []), host]);
    }
    const parts = [...groups].map(([key, hosts]) => {
      const [outcome, other] = JSON.parse(key);
      const text = `${outcome.replaceAll("_", " ")} at ${hosts.sort((a, b) => a - b).map(name).join(", ")}${other}`;
      return element("div", text, outcome === "received" ? "" : ARRIVALS.includes(outcome) ? "hint" : "broken");
    });
    return parts.length ? parts : [element("div", "no reception", "hint")];
  }

  function hopTable({ t, actions, deliveries }, { sent, first, route }, subscriber) {
    const rows = sent.map((one) => {
      const attempt = one.attempt > 1 ? [element("div", `attempt ${one.attempt}`, "hint")] : [];
      return [one.start, one.sender, [...attempt, ...describeReceptions(one)], one];
    });
    for (const [time, host, outcome, detail] of actions) {
      const text = outcome === "dropped" ? `dropped: ${detail}` : `queued ${detail ?? ""} and never transmitted`;
      rows.push([time, host, [element("div", text, "broken")]]);
    }
    const delivery = deliveries.findIndex((host, k) => k % 2 && host === subscriber);
    if (delivery > 0) rows.push([deliveries[delivery - 1], subscriber, [element("div", "delivered", "delivered")]]);
    const table = element("table");
    table.createTHead().insertRow().append(element("th", "ms"), element("th", "host"), element("th", "outcome", "text"));
    const body = table.createTBody();
    for (const [time, host, outcomes, transmission] of rows.sort((a, b) => a[0] - b[0])) {
      const row = body.insertRow();
      row.append(element("td", (time / 10).toFixed(1)), element("td", name(host)), element("td", undefined, "text"));
      row.lastChild.append(...outcomes);
      row.classList.toggle("on-route", Boolean(transmission) && route.some((h) => first.get(h) === transmission));
      row.tabIndex = 0;
      row.addEventListener("focus", () => {
        highlighted = transmission?.index ?? null;
        player.setPlaying(false);
        player.seek((t + time) / 100);
      });
    }
    return table;
  }

  // Return the elements that show the selected event's route and all its hops.
  player.describeTrace = () => {
    const { event: id, node, near, far, path } = player.selection;
    const event = data.events[id];
    const trace = traceOf(player.selection);
    highlighted = null;
    const route = element("p", undefined, "route");
    route.append(element("span", "route: ", "hint"), element("b", trace.route.map(name).join(" → ")));
    if (near !== null && !trace.first.has(node)) {
      const rest = path ? path.slice(path.indexOf(far)) : [far];
      route.append(element("span", " ✕ ", "broken"), rest.map(name).join(" → "));
      route.append(`; it ended between ${name(near)} and ${name(far)}`);
    }
    const list = element("div", undefined, "hops");
    list.append(hopTable(event, trace, node));
    const notes = [];
    if (event.not_forwarded.length) notes.push(`Not forwarded by ${event.not_forwarded.map(name).join(", ")}.`);
    if (!event.complete) notes.push(`Further copies are left out; ${player.explainCommand(id)} lists all.`);
    const hasRoute = near !== null || trace.first.has(node);
    return [...(hasRoute ? [route] : []), list, ...notes.map((note) => element("p", note, "hint"))];
  };

  // Return the time of an event's last reception or delivery.
  player.traceEnd = ({ sent, deliveries }) =>
    Math.max(0, ...sent.map(([start, duration]) => start + duration), ...deliveries.filter((_, k) => k % 2 === 0));
})();

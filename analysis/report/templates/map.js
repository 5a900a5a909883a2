// The map, drawn from the data of map.py. trace.js adds the events.
// Times are in 0.01 s, except those of events (0.0001 s). Coordinates are in 0.1 m.
"use strict";
(() => {
  const { data, $, theme, resetCanvas } = player;
  const canvas = $("map");
  if (!canvas) return;
  const hosts = data.waypoints.length;
  const clients = new Set(data.clients); // roaming ones
  const nonBrokers = new Set([...clients, ...(data.bystanders ?? [])]);
  const real = new Set(data.real); // real devices among emulated hosts
  const AREA_TIME = 300; // how long an event's destination stays visible
  const MIN_HEIGHT = 260; // pixels, like the next two
  const MAX_HEIGHT = 800;
  const BOTTOM_MARGIN = 18; // between the timeline and the window's edge

  function positionAt(host, t) {
    const points = data.waypoints[host];
    const spans = data.presence[host];
    if (spans && !spans.some(([from, until]) => from <= t && t < until)) return null;
    let low = 0;
    let high = points.length / 3 - 1; // binary search for the last waypoint up to t
    if (t <= points[0]) return [points[1], points[2]];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (points[3 * middle] <= t) low = middle;
      else high = middle - 1;
    }
    const k = 3 * low;
    if (k + 3 >= points.length) return [points[k + 1], points[k + 2]];
    const fraction = (t - points[k]) / (points[k + 3] - points[k]);
    return [
      points[k + 1] + fraction * (points[k + 4] - points[k + 1]),
      points[k + 2] + fraction * (points[k + 5] - points[k + 2]),
    ];
  }

  // `rows` is a flat list of (i, j, up, down), sorted by up.
  function linksAt(rows, t) {
    const active = [];
    for (let k = 0; k < rows.length && rows[k + 2] <= t; k += 4)
      if (rows[k + 3] > t) active.push([rows[k], rows[k + 1]]);
    return active;
  }

  function components(edges) {
    const root = Array.from({ length: hosts }, (_, i) => i);
    const find = (x) => {
      while (root[x] !== x) x = root[x] = root[root[x]];
      return x;
    };
    for (const [i, j] of edges) root[find(i)] = find(j);
    return root.map((_, i) => find(i));
  }

  function treeStateAt(t) {
    const leader = new Array(hosts).fill(-1);
    const repairing = new Array(hosts).fill(0);
    for (let k = 0; k < data.leaders.length && data.leaders[k + 1] <= t; k += 4) {
      leader[data.leaders[k]] = data.leaders[k + 2];
      repairing[data.leaders[k]] = data.leaders[k + 3];
    }
    return { leader, repairing };
  }

  // Return for each host whether one of its intervals contains t. `intervals` lists host, start and end.
  function hostsAt(intervals, t) {
    const inside = new Array(hosts).fill(false);
    for (let k = 0; k < intervals.length && intervals[k + 1] <= t; k += 3)
      if (intervals[k + 2] > t) inside[intervals[k]] = true;
    return inside;
  }

  // Return the color of each fragment that has a link. The main one is the largest of those that the selected
  // disruption has not cut off. Between equals, the other disruptions decide.
  function fragmentColors(fragment) {
    const sizes = new Map();
    for (const f of fragment) sizes.set(f, (sizes.get(f) ?? 0) + 1);
    const cutOffBy = (marks) => new Set(marks.flatMap(player.cutOffNow).map((host) => fragment[host]));
    const bySelection = cutOffBy(player.selection?.kind ? [player.selection] : []);
    const byAny = cutOffBy(data.disruptions ?? []);
    const mainFirst = [...sizes]
      .filter(([, size]) => size > 1)
      .sort(([a, m], [b, n]) => bySelection.has(a) - bySelection.has(b) || n - m || byAny.has(a) - byAny.has(b));
    return new Map(mainFirst.map(([f], rank) => [f, rank === 0 ? theme.main : theme.fragment]));
  }

  // Return the map's height in pixels, at which it fits the first screen together with the timeline below it.
  function fittingHeight() {
    const box = canvas.getBoundingClientRect();
    const above = box.top + window.scrollY;
    const below = canvas.parentElement.getBoundingClientRect().bottom - box.bottom;
    const room = window.innerHeight - above - below - BOTTOM_MARGIN;
    return Math.round(Math.max(MIN_HEIGHT, Math.min(room, box.width, MAX_HEIGHT)));
  }

  function draw() {
    const [left, bottom, right, top] = data.box;
    const { ctx, width, height } = resetCanvas(canvas, fittingHeight());
    canvas.closest(".stage").style.setProperty("--map-height", `${height}px`); // for the legend beside it
    const margin = 22;
    const footer = 22; // room for the scale
    const zoom = Math.min((width - 2 * margin) / (right - left), (height - 2 * margin - footer) / (top - bottom));
    const x0 = (width - zoom * (right - left)) / 2;
    const y0 = (height - footer - zoom * (top - bottom)) / 2;
    const t = player.now;
    const up = hostsAt(data.uptime, t); // merely assumed for an unknown host
    const isUnknown = (h) => t >= (data.unknownSince?.[h] ?? Infinity);
    const broadcasting = hostsAt(data.broadcasting, t);
    const pixels = data.waypoints.map((_, h) => {
      const p = positionAt(h, t);
      return p && [x0 + zoom * (p[0] - left), height - footer - y0 - zoom * (p[1] - bottom)];
    });
    const isVisible = ([i, j]) => pixels[i] && pixels[j];
    const links = [linksAt(data.radio, t), linksAt(data.tree, t)];
    const [radio, tree] = links.map((edges) => edges.filter(isVisible));
    const [partition, fragment] = links.map(components); // a host without a position still connects others
    const { leader, repairing } = treeStateAt(t);
    const color = fragmentColors(fragment);
    const line = (edges) => {
      ctx.beginPath();
      for (const [i, j] of edges) {
        ctx.moveTo(...pixels[i]);
        ctx.lineTo(...pixels[j]);
      }
      ctx.stroke();
    };
    ctx.lineCap = ctx.lineJoin = "round";
    ctx.strokeStyle = theme.rule;
    ctx.lineWidth = 1;
    if (!data.schematic) ctx.strokeRect(x0, y0, zoom * (right - left), zoom * (top - bottom));
    if ($("show-parts").checked) {
      const parts = new Map();
      radio.forEach((edge) => {
        const p = partition[edge[0]];
        parts.has(p) ? parts.get(p).push(edge) : parts.set(p, [edge]);
      });
      ctx.strokeStyle = theme.partition;
      ctx.lineWidth = Math.min(34, height / 15);
      for (const edges of parts.values()) line(edges);
    }
    drawBackground(
      ctx,
      ([x, y]) => [x0 + zoom * (x - left), height - footer - y0 - zoom * (y - bottom)],
      width,
      height - footer - 2,
    );
    if ($("show-areas")?.checked)
      drawAreas(ctx, (x, y) => [x0 + zoom * (10 * x - left), height - footer - y0 - zoom * (10 * y - bottom)]);
    ctx.globalAlpha = player.selection ? 0.4 : 1; // the links recede behind the selection
    if ($("show-radio").checked) {
      ctx.strokeStyle = theme.radio;
      ctx.lineWidth = 1;
      line(radio);
    }
    ctx.lineWidth = 3.5;
    for (const [f, paint] of color) {
      ctx.strokeStyle = paint;
      line(tree.filter(([i]) => fragment[i] === f));
    }
    if (!player.selection && $("show-events").checked) drawEvents(ctx, pixels);
    ctx.strokeStyle = theme.client; // above the events, which would hide a busy client's attachment
    ctx.lineWidth = 3;
    const attachments = linksAt(data.attachments ?? [], t);
    line(attachments.filter(isVisible));
    ctx.globalAlpha = 1;
    if (player.selection) player.drawSelection(ctx, pixels);
    if (!data.schematic) drawScale(ctx, zoom * 10, Math.max(margin, x0), height - 12, width - 2 * Math.max(margin, x0));
    const size = Math.max(4, Math.min(8, height / 65, 60 / Math.sqrt(hosts)));
    ctx.font = "600 11px system-ui, sans-serif";
    ctx.textAlign = "center";
    pixels.forEach((p, h) => {
      if (!p) return;
      const leads = up[h] && leader[h] === h && color.has(fragment[h]);
      ctx.beginPath();
      if (broadcasting[h]) ctx.rect(p[0] - size, p[1] - size, 2 * size, 2 * size);
      else if (clients.has(h)) diamond(ctx, p, size + 1);
      else if (leads) star(ctx, p, size + 7);
      else ctx.arc(...p, size, 0, 2 * Math.PI);
      if (isUnknown(h)) {
        ctx.fillStyle = theme["host-edge"];
        ctx.fill();
        ctx.strokeStyle = theme.alone;
        ctx.lineWidth = 1;
        ctx.stroke();
        ctx.fillStyle = theme.ink;
        ctx.fillText("?", p[0], p[1] + 4);
      } else if (!up[h]) {
        ctx.strokeStyle = theme.alone;
        ctx.lineWidth = 1;
        ctx.setLineDash([2, 2]);
        ctx.stroke();
        ctx.setLineDash([]);
      } else {
        const alone = clients.has(h) ? theme.client : theme.alone;
        ctx.fillStyle = broadcasting[h] ? theme.alone : color.get(fragment[h]) || alone;
        ctx.fill();
        ctx.strokeStyle = theme["host-edge"];
        ctx.lineWidth = 1.5;
        ctx.stroke();
      }
      if (real.has(h)) {
        const half = size + 10; // clears the star of a leader
        ctx.strokeStyle = theme.ink;
        ctx.lineWidth = 2;
        ctx.strokeRect(p[0] - half, p[1] - half, 2 * half, 2 * half);
      }
      if (up[h] && repairing[h]) {
        ctx.beginPath();
        ctx.arc(...p, size + 4, 0, 2 * Math.PI);
        ctx.strokeStyle = theme.warm;
        ctx.lineWidth = 2;
        ctx.setLineDash([3, 3]);
        ctx.stroke();
        ctx.setLineDash([]);
      }
      if ($("show-names").checked) {
        const name = `${data.names[h] ?? h}${real.has(h) ? " (real)" : ""}`;
        const half = ctx.measureText(name).width / 2 + 3; // keeps the label inside the map
        const x = Math.max(half, Math.min(width - half, p[0]));
        const y = Math.max(12, p[1] - size - (real.has(h) ? 15 : leads ? 10 : 6));
        ctx.lineWidth = 3;
        ctx.strokeStyle = theme["host-edge"];
        ctx.strokeText(name, x, y);
        ctx.fillStyle = theme.ink;
        ctx.fillText(name, x, y);
      }
    });
    // Partitions and fragments count as in the timeline and the charts: only brokers forward events.
    const running = [...up.keys()].filter((h) => up[h]);
    const brokers = running.filter((h) => !nonBrokers.has(h));
    const island = components(links[0].filter((ends) => !ends.some((h) => nonBrokers.has(h))));
    $("count-hosts").textContent = running.filter((h) => !isUnknown(h)).length;
    $("count-partitions").textContent = data.radio.length ? new Set(brokers.map((h) => island[h])).size : "–";
    const onTree = brokers.filter((h) => !broadcasting[h]);
    if (!data.mesh_routing) $("count-fragments").textContent = new Set(onTree.map((h) => fragment[h])).size;
    const served = new Set(attachments.filter((ends) => connects(links[0], ends) || !data.radio.length).map(([h]) => h));
    if ($("count-unserved")) $("count-unserved").textContent = running.filter((h) => clients.has(h) && !served.has(h)).length;
  }

  const connects = (edges, [a, b]) => edges.some(([i, j]) => (i === a && j === b) || (i === b && j === a));

  // Draw footprints and the graticule. `pixel` converts coordinates to a point on the canvas.
  function drawBackground(ctx, pixel, width, height) {
    if (!data.origin) return;
    ctx.save();
    ctx.beginPath();
    ctx.rect(0, 0, width, height);
    ctx.clip();
    for (const { terrain, solid, outlines } of data.footprints) {
      ctx.beginPath();
      for (const outline of outlines) outline.map(pixel).forEach((p, k) => (k ? ctx.lineTo(...p) : ctx.moveTo(...p)));
      ctx.strokeStyle = ctx.fillStyle = terrain ? theme.terrain : theme.building;
      if (solid) {
        ctx.globalAlpha = 0.4;
        ctx.fill("evenodd");
      }
      ctx.globalAlpha = 1;
      ctx.lineWidth = solid ? 1 : 2.5;
      ctx.stroke();
    }
    ctx.font = "11px system-ui, sans-serif";
    ctx.textAlign = "left";
    ctx.strokeStyle = ctx.fillStyle = theme.faint;
    ctx.lineWidth = 1;
    let free = 0; // where the next meridian's label may begin
    for (const { parallel, label, line } of data.graticule) {
      const points = line.map(pixel);
      ctx.globalAlpha = 0.25;
      polyline(ctx, points);
      ctx.globalAlpha = 1;
      const [x, y] = points.findLast(([x, y]) => (parallel ? x <= 0 : y >= 0)) ?? points[0]; // at the left or top edge
      const end = x + ctx.measureText(label).width + 8;
      if (parallel && y > 32 && y < height) ctx.fillText(label, Math.max(x, 0) + 4, y - 3);
      if (!parallel && x >= free && end <= width) {
        ctx.fillText(label, x + 4, 13);
        free = end;
      }
    }
    ctx.strokeStyle = ctx.fillStyle = theme.ink;
    ctx.lineWidth = 1.5;
    ctx.textAlign = "center";
    ctx.translate(width - 12, 38);
    ctx.fillText("N", 0, -4);
    polyline(ctx, [
      [0, 20],
      [0, 0],
    ]);
    polyline(ctx, [
      [-4, 7],
      [0, 0],
      [4, 7],
    ]);
    ctx.restore();
  }

  // Draw the subscribed areas, and the destinations of recent events. `pixel` converts meters to a point on the canvas.
  function drawAreas(ctx, pixel) {
    const t = player.now;
    const paint = (rows, color, dash, label) => {
      const groups = new Map(); // the hosts' names, by area
      for (const [area, host] of rows) groups.set(`${area}`, (groups.get(`${area}`) ?? new Set()).add(data.names[host]));
      ctx.strokeStyle = ctx.fillStyle = color;
      ctx.setLineDash(dash);
      for (const [key, names] of groups) {
        const [a, b, c, d] = key.split(",").map(Number);
        const isCircle = d === undefined;
        const [left, bottom] = isCircle ? pixel(a - c, b - c) : pixel(a, b);
        const [right, top] = isCircle ? pixel(a + c, b + c) : pixel(c, d);
        ctx.beginPath();
        if (isCircle) ctx.arc(...pixel(a, b), (right - left) / 2, 0, 2 * Math.PI);
        else ctx.rect(left, top, right - left, bottom - top);
        ctx.globalAlpha = 0.08 / Math.sqrt(groups.size);
        ctx.fill();
        ctx.globalAlpha = 1;
        ctx.stroke();
        const who = names.size > 3 ? `${names.size} hosts` : [...names].join(", ");
        ctx.fillText(`${label} ${who}`, (left + right) / 2, dash.length ? top + 14 : bottom - 8);
      }
    };
    ctx.save();
    ctx.font = "600 11px system-ui, sans-serif";
    ctx.textAlign = "center";
    ctx.lineWidth = 1.5;
    const subscribed = data.areas.filter(([, , up, down]) => up <= t && t < down);
    paint(subscribed, theme.faint, [6, 5], "subscribed by");
    const destinations = Object.entries(data.events)
      .filter(([id, event]) => (player.selection ? id === player.selection.event : t < event.t / 100 + AREA_TIME))
      .filter(([, event]) => event.area && (player.selection || event.t / 100 <= t))
      .map(([, event]) => [event.area, event.source]);
    paint(destinations, theme.ink, [], "event from");
    ctx.restore();
  }

  // Draw a scale bar and the radio range. `meter` and the `room` to the right of x are in pixels.
  function drawScale(ctx, meter, x, y, room) {
    const power = 10 ** Math.floor(Math.log10(room / 4 / meter));
    const round = [5, 2, 1].map((k) => k * power).find((m) => m * meter <= room / 4);
    ctx.font = "11px system-ui, sans-serif";
    ctx.textAlign = "left";
    ctx.textBaseline = "middle";
    ctx.strokeStyle = ctx.fillStyle = theme.faint;
    ctx.lineWidth = 1.5;
    const bar = (length, text) => {
      ctx.beginPath();
      for (const end of [x, x + length]) {
        ctx.moveTo(end, y - 4);
        ctx.lineTo(end, y + 4);
      }
      ctx.moveTo(x, y);
      ctx.lineTo(x + length, y);
      ctx.stroke();
      ctx.fillText(text, x + length + 6, y);
      x += length + 6 + ctx.measureText(text).width + 26;
    };
    const start = x;
    bar(round * meter, `${round} m`);
    if (typeof data.range === "number") {
      const text = `radio range ${data.range} m`;
      const length = data.range * meter;
      if (x - start + length + 6 + ctx.measureText(text).width <= room) bar(length, text);
      else ctx.fillText(text, x, y);
    }
    ctx.textBaseline = "alphabetic";
  }

  // Draw the current hops, and fade out recent ones.
  function drawEvents(ctx, pixels) {
    const t = player.now;
    const fadeTime = Math.min(60 * player.speed, 100);
    for (const move of player.moves) {
      if (move.from > t) break;
      const since = t - Math.max(move.until, move.from);
      const near = pixels[move.near];
      const far = pixels[move.far];
      if (since > fadeTime || !near || !far) continue;
      const fade = since < 0 ? 1 : 1 - since / fadeTime;
      ctx.globalAlpha = fade;
      if (move.near === move.far) drawRing(ctx, near, move.arrived, fade);
      else drawHop(ctx, near, far, move, t);
    }
    ctx.globalAlpha = 1;
  }

  function drawRing(ctx, [x, y], delivered, fade) {
    ctx.beginPath();
    ctx.arc(x, y, 10 + 9 * (1 - fade), 0, 2 * Math.PI);
    ctx.strokeStyle = delivered ? theme.good : theme.ink;
    ctx.lineWidth = delivered ? 3.5 : 2.5;
    ctx.stroke();
  }

  // Draw a hop as an arrowhead, which leaves the link its color. It stops short of the hosts, which would hide it.
  function drawHop(ctx, near, far, move, t) {
    const progress = move.until > move.from ? Math.min(1, (t - move.from) / (move.until - move.from)) : 1;
    const share = 0.2 + 0.45 * progress;
    const [dx, dy] = [far[0] - near[0], far[1] - near[1]];
    ctx.save();
    ctx.translate(near[0] + share * dx, near[1] + share * dy);
    ctx.rotate(Math.atan2(dy, dx));
    ctx.beginPath();
    ctx.moveTo(5, 0);
    ctx.lineTo(-4, 4.5);
    ctx.lineTo(-4, -4.5);
    ctx.closePath();
    ctx.strokeStyle = theme["host-edge"];
    ctx.lineWidth = 2;
    ctx.stroke();
    ctx.fillStyle = theme.ink;
    ctx.fill();
    ctx.restore();
  }

  function star(ctx, [x, y], radius) {
    for (let corner = 0; corner < 10; corner++) {
      const distance = corner % 2 ? radius / 2 : radius;
      const angle = (corner * Math.PI) / 5;
      ctx.lineTo(x + distance * Math.sin(angle), y - distance * Math.cos(angle));
    }
    ctx.closePath();
  }

  function diamond(ctx, [x, y], radius) {
    ctx.moveTo(x, y - radius);
    ctx.lineTo(x + radius, y);
    ctx.lineTo(x, y + radius);
    ctx.lineTo(x - radius, y);
    ctx.closePath();
  }

  function polyline(ctx, points) {
    ctx.beginPath();
    points.forEach((p, k) => (k ? ctx.lineTo(...p) : ctx.moveTo(...p)));
    ctx.stroke();
  }

  for (const id of ["show-names", "show-radio", "show-parts", "show-events"])
    $(id).addEventListener("change", player.draw);
  $("show-areas")?.addEventListener("change", player.draw);
  player.views.push(draw);
})();

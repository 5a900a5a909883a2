// The timeline: fragments and partitions, and a lane for each loss cause (event_traces.py).
// Selecting a loss sets `player.loss`, seeks to its publication, and fills the card beside the map.
"use strict";
(() => {
  const { data, $, theme, resetCanvas } = player;
  const lanes = $("lanes");
  const card = $("loss");
  const strip = $("strip");
  const name = (host) => data.names[host] ?? String(host);
  const formatTime = (ticks) => (ticks / 1e4).toFixed(3) + " s";
  const formatDelay = (ticks) => (ticks >= 1e4 ? (ticks / 1e4).toFixed(2) + " s" : (ticks / 10).toFixed(1) + " ms");
  const formatCount = (n) => n.toLocaleString("en");
  player.loss = null;
  let savedSpeed = null; // restored after slow playback

  function element(tag, text, className) {
    const node = document.createElement(tag);
    if (text !== undefined) node.textContent = text;
    if (className) node.className = className;
    return node;
  }

  const toPixel = (t, width) => (width * t) / data.end; // t in 0.01 s

  function cursor(ctx, width, height) {
    ctx.fillStyle = theme.ink;
    ctx.fillRect(toPixel(player.now, width) - 0.75, 0, 1.5, height);
  }

  function drawStrip() {
    if (!strip) return;
    const { ctx, width, height } = resetCanvas(strip);
    const { fragments = [], partitions = [] } = data.shape;
    const n = Math.max(fragments.length, partitions.length);
    const all = Math.max(...fragments, ...partitions);
    const limit = Math.max(2, data.shapeLimit ?? all);
    const curve = (values, paint, lineWidth) => {
      ctx.beginPath();
      ctx.strokeStyle = paint;
      ctx.lineWidth = lineWidth;
      values.forEach((v, k) => {
        const y = height - 4 - ((height - 8) * Math.min(v, 1.2 * limit)) / limit; // clipped values leave the canvas
        ctx.lineTo((width * k) / n, y);
        ctx.lineTo((width * (k + 1)) / n, y);
      });
      ctx.stroke();
    };
    curve(fragments, theme.warm, 1.3);
    curve(partitions, theme.bound, 1.6);
    if (data.shapeLimit !== null) {
      ctx.font = "11px system-ui, sans-serif";
      ctx.fillStyle = theme.faint;
      ctx.textAlign = "left";
      ctx.lineWidth = 4;
      ctx.strokeStyle = theme["host-edge"];
      ctx.strokeText(`cut off above: up to ${all}`, 8, 11);
      ctx.fillText(`cut off above: up to ${all}`, 8, 11);
    }
    cursor(ctx, width, height);
  }

  function drawLane(canvas, losses, color) {
    const { ctx, width, height } = resetCanvas(canvas);
    ctx.fillStyle = theme.partition;
    const [from, until] = data.window.map((t) => toPixel(t, width));
    ctx.fillRect(from, 0, until - from, height);
    ctx.globalAlpha = Math.max(0.15, Math.min(0.85, (0.5 * width) / losses.length)); // dense marks look darker
    ctx.fillStyle = color;
    for (const loss of losses) ctx.fillRect(toPixel(loss.t / 100, width) - 1, 2, 2, height - 4);
    ctx.globalAlpha = 1;
    cursor(ctx, width, height);
    if (player.loss && losses.includes(player.loss)) {
      const x = toPixel(player.loss.t / 100, width);
      ctx.fillStyle = theme.bad;
      ctx.fillRect(x - 1.5, 0, 3, height);
      ctx.beginPath();
      ctx.moveTo(x - 6, 0);
      ctx.lineTo(x + 6, 0);
      ctx.lineTo(x, 8);
      ctx.fill();
    }
  }

  function makeLane(reason) {
    const title = reason.name.replaceAll("_", " ");
    const losses = data.losses.filter((loss) => loss.reason === reason.name);
    const row = element("div", undefined, "lane");
    const canvas = element("canvas");
    const label = element("div", undefined, "lane-name");
    label.append(element("span", title), element("b", formatCount(reason.count)));
    canvas.tabIndex = losses.length ? 0 : -1;
    canvas.setAttribute("role", "slider");
    canvas.setAttribute("aria-label", `Losses, ${title}: arrow keys seek from speed to the next`);
    canvas.setAttribute("aria-valuemin", 0);
    canvas.setAttribute("aria-valuemax", losses.length);
    canvas.addEventListener("click", (e) => {
      const distance = (loss) => Math.abs(toPixel(loss.t / 100, canvas.clientWidth) - e.offsetX);
      const near = losses.reduce((best, loss) => (best && distance(best) <= distance(loss) ? best : loss), null);
      if (near && distance(near) <= 10) select(near);
      else player.seek((data.end * e.offsetX) / canvas.clientWidth);
    });
    canvas.addEventListener("keydown", (e) => {
      const to = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1, Home: -Infinity, End: Infinity }[e.key];
      if (to === undefined || !losses.length) return;
      e.preventDefault();
      selectNext(losses, to);
    });
    row.append(label, canvas);
    lanes.append(row);
    player.views.push(() => {
      drawLane(canvas, losses, theme[title === "partitioned" ? "bound" : "warm"]);
      const index = losses.indexOf(player.loss);
      canvas.setAttribute("aria-valuenow", index + 1);
      canvas.setAttribute(
        "aria-valuetext",
        index < 0 ? "none chosen" : `${index + 1} of ${losses.length}, at ${formatTime(player.loss.t)}`,
      );
    });
  }

  // Select the next or previous loss, starting at the selected one or else at the current time.
  function selectNext(losses, step) {
    if (!losses.length) return;
    let index = losses.indexOf(player.loss);
    if (Math.abs(step) === Infinity) index = step < 0 ? 0 : losses.length - 1;
    else if (index >= 0) index = (index + step + losses.length) % losses.length;
    else {
      const after = losses.findIndex((loss) => loss.t / 100 > player.now);
      index = step > 0 ? Math.max(after, 0) : (after < 0 ? losses.length : after) - 1;
    }
    select(losses[(index + losses.length) % losses.length]);
  }

  function select(loss) {
    player.setPlaying(false);
    player.loss = loss;
    updateCard();
    if (loss) player.seek(loss.t / 100);
    else player.draw();
  }

  function updateCard() {
    const loss = player.loss;
    card.classList.toggle("selected", Boolean(loss));
    card.replaceChildren(
      ...(loss
        ? describe(loss)
        : [
            element(
              "p",
              data.losses.length
                ? "Choose a mark on the timeline to see a lost event's route and where it ended."
                : "No event was lost at a host that stayed up.",
              "hint",
            ),
          ]),
    );
  }

  function describe(loss) {
    const { t, event, node, client, reason, detail, latency } = loss;
    const { source } = data.events[event];
    const { meaning } = data.reasons.find((entry) => entry.name === reason);
    const facts = element("dl");
    for (const [key, value] of [
      ["event", event],
      ["published", `${formatTime(t)}, at ${name(source)}`],
      ["wanted by", `${client} at ${name(node)}`],
      ["arrived", latency === null ? "never" : `${formatDelay(latency)} after its publication`],
      ["evidence", detail],
    ])
      facts.append(element("dt", key), element("dd", value));
    const head = element(
      "p",
      `loss ${formatCount(data.losses.indexOf(loss) + 1)} of ${formatCount(data.losses.length)}` +
        (data.lost > data.losses.length ? ` that are marked, ${formatCount(data.lost)} in all` : ""),
      "hint",
    );
    return [
      head,
      element("h3", reason.replaceAll("_", " ")),
      element("p", meaning, "meaning"),
      facts,
      route(loss),
      buttons(loss),
    ];
  }

  // Return the hosts on the route, with the failed hop marked.
  function route(loss) {
    const { near, far, path } = loss;
    const line = element("p", undefined, "route");
    if (!path) {
      line.append(
        data.treeless
          ? "This run has no tree."
          : "The tree had no route to the subscriber at publication.",
      );
      return line;
    }
    line.append(element("span", "route through the tree: ", "hint"));
    path.forEach((host, k) => {
      const broken = k > 0 && path[k - 1] === near && host === far;
      if (k) line.append(element("span", broken ? " ✕ " : " → ", broken ? "broken" : ""));
      line.append(element("b", name(host)));
    });
    if (near !== null) line.append(element("span", `; it ended between ${name(near)} and ${name(far)}`));
    return line;
  }

  function buttons(loss) {
    const row = element("p", undefined, "buttons");
    const { t, hops, deliveries } = data.events[loss.event];
    const last = Math.max(
      0,
      ...hops.filter((_, k) => k % 4 === 0 || k % 4 === 3),
      ...deliveries.filter((_, k) => k % 2 === 0),
    );
    const close = element("button", "Close", "plain");
    close.type = "button";
    close.addEventListener("click", () => {
      if (savedSpeed !== null) player.setSpeed(savedSpeed);
      savedSpeed = null;
      select(null);
      $("next-loss").focus();
    });
    if ($("play")) {
      const slow = element("button", "Play it slowly");
      slow.type = "button";
      slow.disabled = !hops.length && !deliveries.length;
      if (slow.disabled) slow.title = "No host forwarded it";
      slow.addEventListener("click", () => {
        // takes about five seconds
        const wanted = Math.max(last, 10) / 1e4 / 5;
        savedSpeed ??= player.speed;
        const slower = player.speeds.filter((speed) => speed <= wanted);
        player.setSpeed(slower.length ? Math.max(...slower) : Math.min(...player.speeds));
        player.now = t / 100;
        player.setPlaying(true, Math.min(data.end - 1, (t + 1.1 * Math.max(last, 10)) / 100));
      });
      row.append(slow);
    }
    row.append(close);
    return row;
  }

  data.reasons.forEach(makeLane);
  $("last-loss").addEventListener("click", () => selectNext(data.losses, -1));
  $("next-loss").addEventListener("click", () => selectNext(data.losses, 1));
  for (const id of ["last-loss", "next-loss"]) $(id).disabled = !data.losses.length;
  if (strip) strip.addEventListener("click", (e) => player.seek((data.end * e.offsetX) / strip.clientWidth));
  player.views.push(drawStrip);
  updateCard();
  player.draw();
})();

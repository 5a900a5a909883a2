// The timeline: fragments and partitions, and lanes for each loss cause, the slowest deliveries, repairs and handoffs.
// Selecting a mark sets `player.selection`, seeks to its time, and fills the card beside the map.
"use strict";
(() => {
  const { data, $, theme, resetCanvas, element, hostName: name } = player;
  const lanes = $("lanes");
  const card = $("selection");
  const strip = $("strip");
  const formatTime = (ticks) => (ticks / 1e4).toFixed(3) + " s";
  const formatDelay = (ticks) => (ticks >= 1e4 ? (ticks / 1e4).toFixed(2) + " s" : (ticks / 10).toFixed(1) + " ms");
  const formatCount = (n) => n.toLocaleString("en");
  let savedSpeed = null; // restored after slow playback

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
    curve(fragments, theme.main, 1.3);
    curve(partitions, theme.bound, 1.6);
    cursor(ctx, width, height);
  }

  function drawLane(canvas, pairs, color) {
    const { ctx, width, height } = resetCanvas(canvas);
    ctx.fillStyle = theme.partition;
    const [from, until] = data.window.map((t) => toPixel(t, width));
    ctx.fillRect(from, 0, until - from, height);
    ctx.globalAlpha = Math.max(0.15, Math.min(0.85, (0.5 * width) / pairs.length)); // dense marks look darker
    ctx.fillStyle = color;
    for (const pair of pairs) ctx.fillRect(toPixel(pair.t / 100, width) - 1, 2, 2, height - 4);
    ctx.globalAlpha = 1;
    cursor(ctx, width, height);
    if (player.selection && pairs.includes(player.selection)) {
      const x = toPixel(player.selection.t / 100, width);
      ctx.fillStyle = color;
      ctx.fillRect(x - 1.5, 0, 3, height);
      ctx.beginPath();
      ctx.moveTo(x - 6, 0);
      ctx.lineTo(x + 6, 0);
      ctx.lineTo(x, 8);
      ctx.fill();
    }
  }

  // `pairs` are in order of time, and `count` includes those without a mark.
  function makeLane(title, pairs, count, color) {
    const row = element("div", undefined, "lane");
    const canvas = element("canvas");
    const label = element("div", undefined, "lane-name");
    label.append(element("span", title), element("b", formatCount(count)));
    canvas.tabIndex = pairs.length ? 0 : -1;
    canvas.setAttribute("role", "slider");
    canvas.setAttribute("aria-label", `${title}: the arrow keys go from one mark to the next`);
    canvas.setAttribute("aria-valuemin", 0);
    canvas.setAttribute("aria-valuemax", pairs.length);
    canvas.addEventListener("click", (e) => {
      const distance = (pair) => Math.abs(toPixel(pair.t / 100, canvas.clientWidth) - e.offsetX);
      const near = pairs.reduce((best, pair) => (best && distance(best) <= distance(pair) ? best : pair), null);
      if (near && distance(near) <= 10) select(near);
      else player.seek((data.end * e.offsetX) / canvas.clientWidth);
    });
    canvas.addEventListener("keydown", (e) => {
      const to = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1, Home: -Infinity, End: Infinity }[e.key];
      if (to === undefined || !pairs.length) return;
      e.preventDefault();
      selectNext(pairs, to);
    });
    row.append(label, canvas);
    lanes.append(row);
    player.views.push(() => {
      drawLane(canvas, pairs, theme[color]);
      const index = pairs.indexOf(player.selection);
      canvas.setAttribute("aria-valuenow", index + 1);
      canvas.setAttribute(
        "aria-valuetext",
        index < 0 ? "none chosen" : `${index + 1} of ${pairs.length}, at ${formatTime(player.selection.t)}`,
      );
    });
    return canvas;
  }

  // Select the next or previous pair, starting at the selected one or else at the current time.
  function selectNext(pairs, step) {
    if (!pairs.length) return;
    let index = pairs.indexOf(player.selection);
    if (Math.abs(step) === Infinity) index = step < 0 ? 0 : pairs.length - 1;
    else if (index >= 0) index = (index + step + pairs.length) % pairs.length;
    else {
      const after = pairs.findIndex((pair) => pair.t / 100 > player.now);
      index = step > 0 ? Math.max(after, 0) : (after < 0 ? pairs.length : after) - 1;
    }
    select(pairs[(index + pairs.length) % pairs.length]);
  }

  function select(pair) {
    player.setPlaying(false);
    player.selection = pair;
    updateCard();
    player.showSequence(pair);
    if (pair?.diagram) $("sequence").scrollIntoView({ block: "nearest" });
    if (pair) player.seek(pair.kind ? Math.ceil(pair.end / 100) : pair.t / 100);
    else player.draw();
  }

  function updateCard() {
    const pair = player.selection;
    const hint = data.losses.length
      ? "Choose a mark on the timeline to see the hops of a lost or slow event."
      : "No event was lost at a host that stayed up." + (data.slow.length ? " Choose a mark to see a slow one." : "");
    card.className = !pair ? "" : pair.kind ? "replacement" : pair.reason === null ? "slow" : "lost";
    card.closest(".stage").classList.toggle("selected", Boolean(pair));
    const kinds = Object.keys(data.replacements);
    const more = kinds.length ? ` The mark of a ${kinds.join(" or a ")} shows its sequence diagram.` : "";
    if (pair) card.replaceChildren(...(pair.kind ? describeReplacement(pair) : describe(pair)));
    else card.replaceChildren(element("p", hint + more, "hint"));
  }

  function describeReplacement({ kind, id, number, title, diagram }) {
    const facts = element("dl");
    for (const [key, value] of diagram?.facts ?? []) facts.append(element("dt", key), element("dd", value));
    const where = diagram ? "Its sequence diagram is below the timeline." : `roamcast explain RUN ${id} draws its diagram.`;
    const row = element("p", undefined, "buttons");
    row.append(closeButton(`${kind}s`));
    const position = `${kind} ${formatCount(number)} of ${formatCount(data.replacements[kind].count)}`;
    return [element("p", position, "hint"), element("h3", title), facts, element("p", where, "hint"), row];
  }

  function describe(pair) {
    const { t, event, node, client, reason, detail, latency } = pair;
    const facts = element("dl");
    for (const [key, value] of [
      ["event", event],
      ["published", `${formatTime(t)}, at ${name(data.events[event].source)}`],
      ["wanted by", `${client} at ${name(node)}`],
      ["arrived", latency === null ? "never" : `${formatDelay(latency)} after its publication`],
      ["evidence", detail],
    ])
      if (value !== null) facts.append(element("dt", key), element("dd", value));
    return [...(reason === null ? slowHeading(pair) : lossHeading(pair)), facts, ...player.describeTrace(), buttons(pair)];
  }

  function lossHeading(loss) {
    const { meaning } = data.reasons.find((entry) => entry.name === loss.reason);
    const rest = data.lost > data.losses.length ? ` that are marked, ${formatCount(data.lost)} in all` : "";
    return [
      element("p", `loss ${formatCount(data.losses.indexOf(loss) + 1)} of ${formatCount(data.losses.length)}${rest}`, "hint"),
      element("h3", loss.reason.replaceAll("_", " ")),
      element("p", meaning, "meaning"),
    ];
  }

  function slowHeading(pair) {
    const rank = `${data.slow.indexOf(pair) + 1} of the ${data.slow.length} slowest deliveries`;
    return [element("p", rank, "hint"), element("h3", formatDelay(pair.latency))];
  }

  // Return a button that ends the selection, and moves the focus to the element with this id.
  function closeButton(focusId) {
    const close = element("button", "Close", "plain");
    close.type = "button";
    close.addEventListener("click", () => {
      if (savedSpeed !== null) player.setSpeed(savedSpeed);
      savedSpeed = null;
      select(null);
      $(focusId).focus();
    });
    return close;
  }

  function buttons(pair) {
    const row = element("p", undefined, "buttons");
    const { t, sent, deliveries } = data.events[pair.event];
    const last = player.traceEnd(data.events[pair.event]);
    if ($("play")) {
      const slow = element("button", "Play it slowly");
      slow.type = "button";
      slow.disabled = !sent.length && !deliveries.length;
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
    row.append(closeButton(pair.reason === null ? "next-slow" : "next-loss"));
    return row;
  }

  // If a table names the repair, turn that name into a button that shows the repair.
  function linkTableRow(mark) {
    const cell = document.querySelector(`td[data-mark="${mark.id}"]`);
    if (!cell) return;
    const button = element("button", cell.textContent, "link");
    button.type = "button";
    button.addEventListener("click", () => {
      $("playback").scrollIntoView();
      select(mark);
    });
    cell.replaceChildren(button);
  }

  for (const { name: reason, count, meaning } of data.reasons) {
    const losses = data.losses.filter((loss) => loss.reason === reason);
    makeLane(`lost: ${reason.replaceAll("_", " ")}`, losses, count, "bad").parentElement.title = meaning;
  }
  const slowByTime = [...data.slow].sort((a, b) => a.t - b.t);
  if (data.slow.length) makeLane("slowest deliveries", slowByTime, data.slow.length, "good");
  for (const [kind, { marks, count }] of Object.entries(data.replacements)) {
    for (const mark of marks) Object.assign(mark, { kind, id: `${kind}-${mark.number}` });
    makeLane(`${kind}s`, marks, count, "warm").id = `${kind}s`;
    for (const mark of marks) linkTableRow(mark);
  }
  $("next-slow").disabled = !data.slow.length;
  $("next-slow").addEventListener("click", () =>
    select(data.slow[(data.slow.indexOf(player.selection) + 1) % data.slow.length]),
  );
  $("last-loss").addEventListener("click", () => selectNext(data.losses, -1));
  $("next-loss").addEventListener("click", () => selectNext(data.losses, 1));
  for (const id of ["last-loss", "next-loss"]) $(id).disabled = !data.losses.length;
  if (strip) strip.addEventListener("click", (e) => player.seek((data.end * e.offsetX) / strip.clientWidth));
  player.views.push(drawStrip);
  updateCard();
  player.draw();
})();

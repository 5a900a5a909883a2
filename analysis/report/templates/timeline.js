// The timeline: fragments and partitions, and lanes for the disruptions, each loss cause and the slowest deliveries.
"use strict";
(() => {
  const { data, $, theme, resetCanvas, element, select } = player;
  const strip = $("strip");
  const REACH = 10; // pixels, like the next two: how far from a mark a click still selects it
  const OVERLAP = 4; // Marks whose distances from a click differ by less hide each other.
  const MIN_WIDTH = 3; // of a mark
  const TRACKS = 4; // Disruptions that overlap in time lie above each other, in this many rows.

  const COST_COLORS = { losses: "bad", delay: "warm", none: "bound" };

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

  // Return the rectangle of each mark in a lane of this size. `marks` are in order of time.
  function layout(marks, width, height) {
    const tracks = marks[0]?.kind ? TRACKS : 1;
    const taken = new Array(tracks).fill(-Infinity); // up to which pixel
    return marks.map((mark) => {
      const x = toPixel(mark.t / 100, width) - 1;
      const w = mark.kind ? Math.max(MIN_WIDTH, toPixel((mark.end - mark.t) / 100, width)) : 2;
      const free = taken.findIndex((end) => end + 1 <= x);
      const track = free >= 0 ? free : taken.indexOf(Math.min(...taken));
      taken[track] = Math.max(taken[track], x + w);
      const row = (height - 3) / tracks;
      return { mark, x, w, y: 2 + track * row, h: row - 1 };
    });
  }

  function drawLane(canvas, marks, colorOf) {
    const { ctx, width, height } = resetCanvas(canvas);
    ctx.fillStyle = theme.partition;
    const [from, until] = data.window.map((t) => toPixel(t, width));
    ctx.fillRect(from, 0, until - from, height);
    const boxes = layout(marks, width, height);
    ctx.globalAlpha = Math.max(0.15, Math.min(0.85, (0.5 * width) / marks.length)); // dense marks look darker
    for (const { mark, x, y, w, h } of boxes) {
      ctx.fillStyle = theme[colorOf(mark)];
      ctx.fillRect(x, y, w, h);
    }
    ctx.globalAlpha = 1;
    cursor(ctx, width, height);
    const chosen = boxes.find(({ mark }) => mark === player.selection);
    if (!chosen) return;
    ctx.fillStyle = theme[colorOf(chosen.mark)];
    ctx.fillRect(chosen.x, chosen.y, chosen.w, chosen.h);
    ctx.strokeStyle = theme.ink;
    ctx.lineWidth = 1.5;
    ctx.strokeRect(chosen.x - 1.5, chosen.y - 1, chosen.w + 3, chosen.h + 2);
  }

  // Return the marks at a mouse event, the nearest first.
  function marksAt(e, marks) {
    const gap = (at, from, length) => Math.max(from - at, at - from - length, 0);
    const near = layout(marks, e.target.clientWidth, e.target.clientHeight)
      .map(({ mark, x, y, w, h }) => ({ mark, w, distance: Math.hypot(gap(e.offsetX, x, w), gap(e.offsetY, y, h)) }))
      .filter(({ distance }) => distance <= REACH)
      .sort((a, b) => a.distance - b.distance || a.w - b.w);
    return near.filter(({ distance }) => distance < near[0].distance + OVERLAP).map(({ mark }) => mark);
  }

  // `marks` are in order of time, and `count` includes those without a mark.
  function makeLane(title, marks, count, colorOf) {
    const row = element("div", undefined, "lane");
    const canvas = element("canvas");
    const label = element("div", undefined, "lane-name");
    label.append(element("span", title), element("b", count.toLocaleString("en")));
    canvas.tabIndex = marks.length ? 0 : -1;
    canvas.setAttribute("role", "slider");
    canvas.setAttribute("aria-label", `${title}: the arrow keys go from one mark to the next`);
    canvas.setAttribute("aria-valuemin", 0);
    canvas.setAttribute("aria-valuemax", marks.length);
    canvas.addEventListener("click", (e) => {
      const near = marksAt(e, marks);
      if (near.length) select(near[(near.indexOf(player.selection) + 1) % near.length]);
      else player.seek((data.end * e.offsetX) / canvas.clientWidth);
    });
    canvas.addEventListener("keydown", (e) => {
      const to = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1, Home: -Infinity, End: Infinity }[e.key];
      if (to === undefined || !marks.length) return;
      e.preventDefault();
      selectNext(marks, to);
    });
    row.append(label, canvas);
    $("lanes").append(row);
    player.views.push(() => {
      drawLane(canvas, marks, colorOf);
      const index = marks.indexOf(player.selection);
      const text = index < 0 ? "none chosen" : `${index + 1} of ${marks.length}, at ${(marks[index].t / 1e4).toFixed(3)} s`;
      canvas.setAttribute("aria-valuenow", index + 1);
      canvas.setAttribute("aria-valuetext", text);
    });
    return canvas;
  }

  // Select the next or previous mark, starting at the selected one or else at the current time.
  function selectNext(marks, step) {
    if (!marks.length) return;
    let index = marks.indexOf(player.selection);
    if (Math.abs(step) === Infinity) index = step < 0 ? 0 : marks.length - 1;
    else if (index >= 0) index = (index + step + marks.length) % marks.length;
    else {
      const after = marks.findIndex((mark) => mark.t / 100 > player.now);
      index = step > 0 ? Math.max(after, 0) : (after < 0 ? marks.length : after) - 1;
    }
    select(marks[(index + marks.length) % marks.length]);
  }

  const byTime = (marks) => [...marks].sort((a, b) => a.t - b.t);
  if (data.disruptions.length) {
    const marks = byTime(data.disruptions);
    const lane = makeLane("disruptions", marks, data.disruptionCount, ({ cost }) => COST_COLORS[cost]);
    lane.id = "disruption-lane";
    lane.previousSibling.firstChild.append(element("small", "red: losses; orange: delay; gray: neither"));
    lane.addEventListener("mousemove", (e) => (lane.title = marksAt(e, marks).map(({ title }) => title).join("\n")));
  }
  for (const { name: reason, label, count, meaning } of data.reasons) {
    const losses = data.losses.filter((loss) => loss.reason === reason);
    makeLane(`lost: ${label}`, losses, count, () => "bad").parentElement.title = meaning;
  }
  if (data.slow.length) makeLane("slowest deliveries", byTime(data.slow), data.slow.length, () => "good");
  $("next-slow").disabled = !data.slow.length;
  $("next-slow").addEventListener("click", () =>
    select(data.slow[(data.slow.indexOf(player.selection) + 1) % data.slow.length]),
  );
  $("last-loss").addEventListener("click", () => selectNext(data.losses, -1));
  $("next-loss").addEventListener("click", () => selectNext(data.losses, 1));
  for (const id of ["last-loss", "next-loss"]) $(id).disabled = !data.losses.length;
  if (strip) strip.addEventListener("click", (e) => player.seek((data.end * e.offsetX) / strip.clientWidth));
  player.views.push(drawStrip);
  player.draw();
})();

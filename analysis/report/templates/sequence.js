// The sequence diagram of the selected disruption (sequence_diagrams.py). A row moves the map to its time.
// Times are in 0.0001 s.
"use strict";
(() => {
  const { data, $, element, hostName: name } = player;
  const ROW = 27; // pixels, like the next four
  const GUTTER = 72; // holds the times
  const MIN_COLUMN = 11; // holds a name that stands upright
  const MAX_COLUMN = 210;
  const CHARACTER = 6.6; // an estimate of its mean width
  const CAPTION =
    "Time runs downward, and is not to scale. Choose a row to see its moment on the map. The hosts at the lost link and at the new link come first, in bold. " +
    "A cross marks a message that was not received, and bold messages change subscriptions. " +
    "Beacons, acknowledgements and new events are left out.";
  let rows = []; // the elements of the diagram's steps
  const typeOf = (label) => label.split(" ")[0];

  function svg(tag, attributes, ...children) {
    const node = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
    node.append(...children);
    return node;
  }

  // Return a diagram's heading, which stays visible, and its body.
  function drawDiagram({ hosts, principals, steps }, room) {
    const column = Math.max(MIN_COLUMN, Math.min(MAX_COLUMN, (room - GUTTER) / hosts.length));
    const width = Math.max(room, Math.floor(GUTTER + column * hosts.length));
    const longestName = CHARACTER * Math.max(...hosts.map((host) => name(host).length));
    const areUpright = longestName + 6 > column;
    const headHeight = areUpright ? longestName + 14 : 26;
    const height = ROW * steps.length + 10;
    const x = (host) => GUTTER + column * (hosts.indexOf(host) + 0.5);
    const halfWidth = (text) => (CHARACTER * text.length) / 2 + 6;
    const inside = (center, text) => Math.max(GUTTER + halfWidth(text), Math.min(width - halfWidth(text), center));

    const longest = Math.floor((width - GUTTER - 12) / CHARACTER);
    const fitted = (text) => (text.length > longest ? `${text.slice(0, longest - 1)}…` : text);

    function note(y, text, host) {
      const center = inside(x(host), text);
      const box = { x: center - halfWidth(text), y: y - 14, width: 2 * halfWidth(text), height: 19, rx: 3 };
      return [svg("rect", box), svg("text", { x: center, y }, text), svg("circle", { cx: x(host), cy: y + 5, r: 2.5 })];
    }

    function arrow(y, text, sender, received, missed) {
      const from = x(sender);
      const tip = (host, gap) => x(host) - Math.sign(x(host) - from) * gap;
      const line = (host, gap) => `M${from} ${y + 3}H${tip(host, gap)}`;
      const head = (host) => `M${x(host)} ${y + 3}L${tip(host, 9)} ${y - 1}v8z`;
      const short = Math.min(14, 0.3 * column); // of a lifeline, for a message that was not received
      const cross = (host) => `M${tip(host, short) - 4} ${y - 1}l8 8m0 -8l-8 8`;
      const ends = [...received, ...missed].map(x);
      const nearest = ends.reduce((a, b) => (Math.abs(b - from) < Math.abs(a - from) ? b : a), ends[0] ?? from);
      return [
        ...missed.map((host) => svg("path", { class: "missed", d: line(host, short) + cross(host) })),
        ...received.map((host) => svg("path", { d: line(host, 2) + head(host) })),
        svg("circle", { cx: from, cy: y + 3, r: 2.5 }),
        svg("text", { x: inside((from + nearest) / 2, text), y: y - 4 }, text),
      ];
    }

    rows = steps.map(([t, label, host, received, missed = []], index) => {
      const y = ROW * (index + 1) - 4;
      const text = data.labels[label];
      const kind = !received ? "note" : /^(UN)?SUB/.test(text) ? "message subscription" : "message";
      const time = (t / 10).toLocaleString("en", { minimumFractionDigits: 1, maximumFractionDigits: 1 });
      const whole = received ? text : `${name(host)} ${text}`;
      const content = received ? arrow(y, fitted(whole), host, received, missed) : note(y, fitted(whole), host);
      content.push(svg("title", {}, received ? `${whole}\n${data.meanings[typeOf(text)]}` : whole));
      const band = svg("rect", { class: "band", y: y - 18, width, height: ROW });
      const stamp = svg("text", { class: "time", x: GUTTER - 12, y: y + 2 }, time);
      const row = svg("g", { class: kind, tabindex: index ? -1 : 0 }, band, stamp, ...content);
      row.addEventListener("focus", () => goTo(steps[index]));
      row.addEventListener("click", () => goTo(steps[index]));
      row.addEventListener("keydown", (e) => {
        const next = rows[index + { ArrowDown: 1, ArrowUp: -1 }[e.key]];
        if (next) e.preventDefault();
        next?.focus();
      });
      return row;
    });
    const lifelines = hosts.map((host) => svg("path", { class: "lifeline", d: `M${x(host)} 0V${height}` }));
    const baseline = headHeight - 9;
    const names = hosts.map((host, index) => {
      const turn = areUpright ? { transform: `rotate(-90 ${x(host)} ${baseline})`, dy: 4, "text-anchor": "start" } : {};
      return svg("text", { class: index < principals ? "principal" : "", x: x(host), y: baseline, ...turn }, name(host));
    });
    const unit = svg("text", { class: "time", x: GUTTER - 12, y: baseline }, "ms");
    return [
      svg("svg", { class: "hosts", width, height: headHeight }, unit, ...names),
      svg("svg", { width, height, role: "group", "aria-label": "Sequence diagram" }, ...lifelines, ...rows),
    ];
  }

  // Return a list that explains the diagram's message types, in the order of their first use.
  function explainMessages({ steps }) {
    const arrows = steps.filter(([, , , received]) => received);
    const list = element("dl");
    list.id = "message-types";
    list.setAttribute("aria-label", "The message types of this diagram");
    for (const type of new Set(arrows.map(([, label]) => typeOf(data.labels[label]))))
      list.append(element("dt", type), element("dd", data.meanings[type]));
    return list;
  }

  const timeOf = ([t]) => (player.selection.t + t) / 100; // on the player's clock

  function goTo(step) {
    player.setPlaying(false);
    player.step = step;
    player.seek(timeOf(step));
  }

  // Mark the chosen row. Once the clock has moved on, mark the latest row before it.
  function followClock() {
    const steps = player.selection?.diagram?.steps ?? [];
    if (!steps.includes(player.step) || timeOf(player.step) !== player.now) player.step = null;
    const current = player.step ?? steps.findLast((step) => timeOf(step) <= player.now);
    steps.forEach((step, index) => rows[index].classList.toggle("current", step === current));
    if (current && !player.step) reveal(rows[steps.indexOf(current)]);
  }

  // Scroll the diagram, and not the page, until a row is in view below the names of the hosts.
  function reveal(row) {
    const frame = $("sequence");
    const { top, bottom } = row.getBoundingClientRect();
    const hiddenAbove = frame.firstChild.getBoundingClientRect().bottom - top;
    const hiddenBelow = bottom - frame.getBoundingClientRect().top - frame.clientHeight;
    frame.scrollTop += hiddenAbove > 0 ? -hiddenAbove : Math.max(hiddenBelow, 0);
  }

  // Draw the diagram into the card of the selected disruption, if it has one.
  player.drawSequence = () => {
    const { id, diagram } = player.selection ?? {};
    if (!diagram) return;
    const { omitted, caption } = diagram;
    const frame = $("sequence");
    const rest = omitted ? ` ${omitted} rows are left out; ${player.explainCommand(id)} shows all.` : "";
    const drawing = drawDiagram(diagram, frame.offsetWidth - 16); // leaves room for a scrollbar
    frame.replaceChildren(...drawing, element("p", (caption ?? CAPTION) + rest, "hint"), explainMessages(diagram));
  };
  player.views.unshift(followClock); // before the map, which draws the chosen step
  window.addEventListener("resize", () => {
    player.drawSequence();
    followClock();
  });
})();

// The sequence diagram of the selected repair or handoff (sequence_diagrams.py). Times are in 0.0001 s.
"use strict";
(() => {
  const { data, $, element, hostName: name } = player;
  const panel = $("sequence");
  const ROW = 27; // pixels, like the next three
  const GUTTER = 72; // holds the times
  const MAX_COLUMN = 210;
  const CHARACTER = 6.6; // an estimate of its mean width
  const CAPTION =
    "Time runs downward, and is not to scale. The hosts at the lost link and at the new link come first, in bold. " +
    "A cross marks a message that was not received, and bold messages change subscriptions. " +
    "Beacons, acknowledgements and new events are left out.";
  const typeOf = (label) => label.split(" ")[0];

  function svg(tag, attributes, ...children) {
    const node = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
    node.append(...children);
    return node;
  }

  // Return a diagram's heading, which stays visible, and its body.
  function drawDiagram({ hosts, principals, steps }, room) {
    const narrowest = 16 + CHARACTER * Math.max(2, ...hosts.map((host) => name(host).length));
    const column = Math.max(narrowest, Math.min(MAX_COLUMN, (room - GUTTER) / hosts.length));
    const width = Math.max(room, GUTTER + column * hosts.length);
    const height = ROW * steps.length + 10;
    const x = (host) => GUTTER + column * (hosts.indexOf(host) + 0.5);
    const halfWidth = (text) => (CHARACTER * text.length) / 2 + 6;
    const inside = (center, text) => Math.max(GUTTER + halfWidth(text), Math.min(width - halfWidth(text), center));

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
      const cross = (host) => `M${tip(host, 14) - 4} ${y - 1}l8 8m0 -8l-8 8`;
      const ends = [...received, ...missed].map(x);
      const nearest = ends.reduce((a, b) => (Math.abs(b - from) < Math.abs(a - from) ? b : a), ends[0] ?? from);
      return [
        ...missed.map((host) => svg("path", { class: "missed", d: line(host, 14) + cross(host) })),
        ...received.map((host) => svg("path", { d: line(host, 2) + head(host) })),
        svg("circle", { cx: from, cy: y + 3, r: 2.5 }),
        svg("text", { x: inside((from + nearest) / 2, text), y: y - 4 }, text),
      ];
    }

    const rows = steps.map(([t, label, host, received, missed = []], index) => {
      const y = ROW * (index + 1) - 4;
      const text = data.labels[label];
      const kind = !received ? "note" : /^(UN)?SUB/.test(text) ? "message subscription" : "message";
      const time = (t / 10).toLocaleString("en", { minimumFractionDigits: 1, maximumFractionDigits: 1 });
      const content = received ? arrow(y, text, host, received, missed) : note(y, `${name(host)} ${text}`, host);
      if (received) content.push(svg("title", {}, data.meanings[typeOf(text)]));
      return svg("g", { class: kind }, svg("text", { class: "time", x: GUTTER - 12, y: y + 2 }, time), ...content);
    });
    const lifelines = hosts.map((host) => svg("path", { class: "lifeline", d: `M${x(host)} 0V${height}` }));
    const names = hosts.map((host, index) =>
      svg("text", { class: index < principals ? "principal" : "", x: x(host), y: 17 }, name(host)),
    );
    return [
      svg("svg", { class: "hosts", width, height: 26 }, svg("text", { class: "time", x: GUTTER - 12, y: 17 }, "ms"), ...names),
      svg("svg", { width, height, role: "img", "aria-label": "Sequence diagram" }, ...lifelines, ...rows),
    ];
  }

  // Return a list that explains the diagram's message types, in the order of their first use.
  function explainMessages({ steps }) {
    const arrows = steps.filter(([, , , received]) => received);
    const list = element("dl");
    list.id = "message-types";
    list.tabIndex = 0;
    list.setAttribute("aria-label", "The message types of this diagram");
    for (const type of new Set(arrows.map(([, label]) => typeOf(data.labels[label]))))
      list.append(element("dt", type), element("dd", data.meanings[type]));
    return list;
  }

  // Show the diagram of a mark below the timeline, or hide it if there is none.
  player.showSequence = (mark) => {
    const diagram = mark?.diagram;
    panel.hidden = !diagram;
    if (!diagram) return;
    const { facts, events, omitted, caption } = diagram;
    const table = element("table");
    table.insertRow().append(...facts.map(([label]) => element("th", label)));
    table.insertRow().append(...facts.map(([, value]) => element("td", value)));
    const summary = element("div", undefined, "wide");
    summary.append(table);
    const frame = element("div", undefined, "frame");
    frame.tabIndex = 0;
    const rest = omitted ? ` ${omitted} more rows are left out; roamcast explain RUN ${mark.id} shows all.` : "";
    const list = element("ul");
    list.append(...events.map((text) => element("li", text)));
    const heading = element("h3", `Sequence diagram of ${mark.kind} ${mark.number}: ${mark.title}`);
    const body = element("div", undefined, "body");
    body.append(frame, explainMessages(diagram));
    panel.replaceChildren(heading, summary, body, element("p", (caption ?? CAPTION) + rest, "hint"), list);
    frame.append(...drawDiagram(diagram, frame.clientWidth - 16)); // leaves room for a scrollbar
  };
  window.addEventListener("resize", () => player.showSequence(player.selection));
})();

// The selection, and its card beside the map. `player.selection` is an item of `data.losses`, `data.slow` or
// `data.disruptions`, or null. Only a disruption has a `kind`. Times are in 0.0001 s.
"use strict";
(() => {
  const { data, $, element, hostName: name } = player;
  const card = $("selection");
  const formatTime = (ticks) => (ticks / 1e4).toFixed(3) + " s";
  const formatDelay = (ticks) => (ticks >= 1e4 ? (ticks / 1e4).toFixed(2) + " s" : (ticks / 10).toFixed(1) + " ms");
  const formatCount = (n) => n.toLocaleString("en");
  const disruptionOf = (id) => data.disruptions.find((one) => one.id === id);
  const isCostly = ({ avoidable }) => avoidable !== "nothing" && avoidable !== "unknown";
  let savedSpeed = null; // restored after slow playback
  let opener = null; // the control outside the card that made the selection, which gets the focus back

  // Each selection has an address, such as report.html?show=disruption-3. The fragment stays free for the sections.
  const nameOf = (item) => item.id ?? `${item.event}-${item.node}-${item.client}`;
  function addressed() {
    const wanted = new URLSearchParams(location.search).get("show");
    return [...data.disruptions, ...data.losses, ...data.slow].find((item) => nameOf(item) === wanted || item.steps?.includes(wanted)) ?? null;
  }

  player.select = (item) => {
    const url = new URL(location.href);
    url.search = item ? new URLSearchParams({ show: nameOf(item) }) : "";
    url.hash = "";
    const isStep = item && player.selection && Boolean(item.kind) === Boolean(player.selection.kind);
    history[isStep ? "replaceState" : "pushState"](null, "", url); // Back skips the steps from one mark to the next
    show(item);
  };

  function show(item) {
    const hadFocus = card.contains(document.activeElement);
    if (!hadFocus) opener = document.activeElement;
    player.setPlaying(false);
    player.selection = item;
    updateCard();
    if (!item) return player.draw();
    if (item.kind) {
      window.scrollTo(0, 0); // in a wide window, the map and the card are sized to fill the first screen
      if (card.getBoundingClientRect().top > innerHeight / 2) card.scrollIntoView();
    }
    if (hadFocus || !$("playback").contains(opener)) card.focus({ preventScroll: true });
    player.seek(item.t / 100);
  }

  function followAddress() {
    if (addressed() !== player.selection) show(addressed());
  }

  function close() {
    if (savedSpeed !== null) player.setSpeed(savedSpeed);
    savedSpeed = null;
    const target = opener;
    player.select(null);
    target?.focus();
  }

  function button(text, action, className = "plain") {
    const node = element("button", text, className);
    node.type = "button";
    node.addEventListener("click", action);
    return node;
  }

  // Return the card's first row, which stays in view when the column scrolls.
  function toolbar(position, ...buttons) {
    const row = element("div", undefined, "buttons");
    const closer = button("Close", close);
    closer.title = "Escape closes it too";
    row.append(element("span", position, "hint"), ...buttons, closer);
    return row;
  }

  function factList(facts) {
    const list = element("dl");
    for (const [key, value] of facts) {
      if (value === null) continue;
      const pair = element("div");
      pair.append(element("dt", key), element("dd"));
      pair.lastChild.append(value);
      list.append(pair);
    }
    return list;
  }

  function updateCard() {
    const item = player.selection;
    card.className = !item ? "" : item.kind ? "disruption" : item.reason === null ? "slow" : "lost";
    card.closest(".stage").classList.toggle("selected", Boolean(item));
    card.closest(".overview").classList.toggle("with-diagram", Boolean(item?.kind));
    card.replaceChildren(...(!item ? invitation() : item.kind ? describeDisruption(item) : describePair(item)));
    card.parentElement.scrollTop = 0;
    player.drawSequence();
  }

  function invitation() {
    const how = "Choose a mark on the timeline. Click again for a mark that it hides, or step with the arrow keys.";
    const [costliest] = data.disruptions;
    if (!costliest || !(costliest.lost || isCostly(costliest))) return [element("p", how, "hint")];
    const lead = element("p", "The costliest disruption: ");
    const cost = isCostly(costliest) ? `avoidable: ${costliest.avoidable}` : `lost pairs: ${formatCount(costliest.lost)}`;
    const when = `from ${(costliest.t / 1e4).toFixed(1)} to ${(costliest.end / 1e4).toFixed(1)} s`;
    lead.append(button(`${costliest.title} (${when}; ${cost})`, () => player.select(costliest), "link"));
    return [lead, element("p", how, "hint")];
  }

  function describeDisruption(mark) {
    const { id, title, facts, diagram } = mark;
    const rank = data.disruptions.indexOf(mark);
    const steps = [["◀ previous", rank - 1], ["next ▶", rank + 1]].map(([text, index]) => {
      const step = button(text, () => player.select(data.disruptions[index]));
      step.disabled = !data.disruptions[index];
      return step;
    });
    const sequence = element("div", diagram ? undefined : `${player.explainCommand(id)} draws its diagram.`);
    sequence.id = "sequence";
    const position = isCostly(mark) ? `${id}, no. ${formatCount(rank + 1)} by avoidable cost` : id;
    return [toolbar(position, ...steps), element("h3", title), factList(facts), sequence];
  }

  function describePair(pair) {
    const { t, event, node, client, reason, detail, latency } = pair;
    const cause = disruptionOf(pair.disruption);
    const facts = factList([
      ["event", event],
      ["published", `${formatTime(t)}, at ${name(data.events[event].source)}`],
      ["wanted by", `${client} at ${name(node)}`],
      ["arrived", latency === null ? "never" : `${formatDelay(latency)} after its publication`],
      ["evidence", detail],
      ["cause", pair.part?.replaceAll("_", " ") ?? null],
      ["during", cause ? button(cause.title, () => player.select(cause), "link") : pair.disruption],
    ]);
    return [...(reason === null ? slowHeading(pair) : lossHeading(pair)), facts, ...player.describeTrace()];
  }

  function lossHeading(loss) {
    const { label, meaning } = data.reasons.find((entry) => entry.name === loss.reason);
    const marked = `${formatCount(data.losses.length)}${data.lost > data.losses.length ? " marked" : ""}`;
    return [
      toolbar(`loss ${formatCount(data.losses.indexOf(loss) + 1)} of ${marked}`, ...replayButton(loss)),
      element("h3", label),
      element("p", meaning, "meaning"),
    ];
  }

  function slowHeading(pair) {
    const rank = `slowest ${data.slow.indexOf(pair) + 1} of ${data.slow.length}`;
    return [toolbar(rank, ...replayButton(pair)), element("h3", formatDelay(pair.latency))];
  }

  // Return a list with the button that plays the pair's event in about five seconds. It is empty without a map.
  function replayButton(pair) {
    if (!$("play")) return [];
    const { t, sent, deliveries } = data.events[pair.event];
    const duration = Math.max(player.traceEnd(data.events[pair.event]), 10);
    const play = () => {
      savedSpeed ??= player.speed;
      const slower = player.speeds.filter((speed) => speed <= duration / 1e4 / 5);
      player.setSpeed(slower.length ? Math.max(...slower) : Math.min(...player.speeds));
      player.now = t / 100;
      player.setPlaying(true, Math.min(data.end - 1, (t + 1.1 * duration) / 100));
    };
    const replay = button("Play it slowly", play, "");
    replay.disabled = !sent.length && !deliveries.length;
    if (replay.disabled) replay.title = "No host forwarded it";
    return [replay];
  }

  // The table of disruptions selects one, and links from other sections filter it.
  const rows = [...document.querySelectorAll("#disruption-list tbody tr")];
  const filter = $("disruption-kind");
  const heading = $("disruption-count")?.textContent;
  function applyFilter() {
    if (!filter) return;
    for (const row of rows) row.hidden = !["", row.dataset.kind, row.dataset.outcome].includes(filter.value);
    const shown = rows.filter((row) => !row.hidden).length;
    $("disruption-count").textContent = filter.value ? `${formatCount(shown)} of ${heading.toLowerCase()}` : heading;
  }
  for (const row of rows)
    row.addEventListener("click", () => {
      row.querySelector("button").focus({ preventScroll: true });
      player.select(disruptionOf(row.dataset.id));
    });
  filter?.addEventListener("change", applyFilter);
  window.addEventListener("pageshow", applyFilter);
  for (const link of document.querySelectorAll("a[data-kind]"))
    link.addEventListener("click", () => {
      filter.value = link.dataset.kind;
      applyFilter();
    });
  for (const code of document.querySelectorAll("[data-explain]")) code.textContent = player.explainCommand(code.dataset.explain);

  document.addEventListener("keydown", (e) => {
    if (e.key === "Escape" && player.selection) close();
  });
  window.addEventListener("popstate", followAddress);
  window.addEventListener("DOMContentLoaded", followAddress); // by then, all views exist
  updateCard();
})();

// Feeds the map with the server's snapshots. Each one is played as a short run that starts at the previous one.
"use strict";
(() => {
  const { data, $ } = player;
  const POLL_INTERVAL = 1000; // ms
  const FRAME_INTERVAL = 66; // ms; a real-time emulation needs the processor
  const TIMEOUT = 10000; // ms
  const STEP = POLL_INTERVAL / 10; // in the map's unit of time
  let frame = null;

  function animate(start) {
    player.seek(Math.min(STEP, (performance.now() - start) / 10));
    if (player.now < STEP) frame = setTimeout(animate, FRAME_INTERVAL, start);
  }

  function show(next) {
    player.moves.length = 0;
    next.hosts.forEach((host, k) => {
      for (const counter of ["published", "delivered"])
        if (host[counter] > (data.hosts[k][counter] ?? Infinity))
          player.moves.push({ from: 0, until: 0, near: k, far: k, arrived: counter === "delivered" });
    });
    const waypoints = next.waypoints.map(([, x, y], k) => [0, ...data.waypoints[k].slice(-2), STEP, x, y]);
    Object.assign(data, next, { waypoints });
    const total = (counter) => data.hosts.reduce((sum, host) => sum + host[counter], 0).toLocaleString("en");
    $("status").textContent = `${data.status} · ${total("published")} published, ${total("delivered")} delivered`;
    $("place").textContent = data.caption;
    fillTable();
    clearTimeout(frame);
    animate(performance.now());
  }

  function fillTable() {
    const neighbors = data.hosts.map(() => 0);
    for (let k = 0; k < data.radio.length; k += 4) for (const end of data.radio.slice(k, k + 2)) neighbors[end]++;
    $("age").hidden = data.hosts.every((host) => host.age === null);
    data.hosts.forEach((host, k) => {
      const age = host.age === null ? null : `${Math.round(host.age)} s`;
      const row = $("hosts").rows[k] ?? $("hosts").insertRow();
      [host.name, neighbors[k], data.names[host.parent], host.published, host.delivered, age, host.state].forEach(
        (value, column) => ((row.cells[column] ?? row.insertCell()).textContent = value?.toLocaleString("en") ?? "–"),
      );
      row.cells[$("age").cellIndex].hidden = $("age").hidden;
      row.lastChild.className = `text state ${host.state === "up" ? "good" : "warn"}`;
    });
  }

  async function poll() {
    const next = await fetch("live.json", { signal: AbortSignal.timeout(TIMEOUT) })
      .then((response) => response.json())
      .catch(() => null);
    $("offline").hidden = next !== null;
    if (next && next.hosts.length !== data.hosts.length) location.reload(); // the server now shows another network
    else if (next) show(next);
    if (!data.ended) setTimeout(poll, POLL_INTERVAL);
  }

  show(data);
  setTimeout(poll, POLL_INTERVAL);
})();

// The playback clock, in 0.01 s. Each view adds its drawing function to `player.views`.
"use strict";
const player = (() => {
  const data = JSON.parse(document.getElementById("run-data").textContent);
  const $ = (id) => document.getElementById(id);
  const play = $("play");
  const slider = $("time");
  const clock = $("clock");
  const speed = $("speed"); // null without a map
  const theme = {};
  const views = [];
  let playing = false;
  let last = null;
  let until = data.end;

  const readTheme = () => {
    const style = getComputedStyle(document.documentElement);
    for (const name of [
      "ink",
      "main",
      "faint",
      "partition",
      "radio",
      "host-edge",
      "alone",
      "warm",
      "bound",
      "rule",
      "bad",
      "good",
      "building",
      "terrain",
      "fragment",
      "client",
    ])
      theme[name] = style.getPropertyValue("--" + name).trim();
  };

  // Size and clear a canvas, and return its context in CSS pixels. Without a `wantedHeight`, the style sheet sets it.
  function resetCanvas(element, wantedHeight) {
    const scale = window.devicePixelRatio || 1;
    if (wantedHeight) element.style.height = wantedHeight + "px";
    const width = element.clientWidth;
    const height = wantedHeight ?? element.clientHeight;
    if (element.width !== Math.round(width * scale) || element.height !== Math.round(height * scale)) {
      element.width = Math.round(width * scale);
      element.height = Math.round(height * scale);
    }
    const ctx = element.getContext("2d");
    ctx.setTransform(scale, 0, 0, scale, 0, 0);
    ctx.clearRect(0, 0, width, height);
    return { ctx, width, height };
  }

  // Slower playback shows more decimals, and so does a step of a diagram.
  const formatTime = (t) => (t / 100).toFixed(player.step || player.speed < 0.05 ? 4 : player.speed < 1 ? 2 : 1) + " s";

  function draw() {
    for (const drawView of views) drawView();
    if (clock) {
      clock.textContent = formatTime(player.now);
      slider.value = Math.round(player.now);
      slider.setAttribute("aria-valuetext", clock.textContent);
    }
  }

  function seek(t) {
    player.now = Math.max(0, Math.min(data.end - 1, t));
    draw();
  }

  function step(stamp) {
    if (!playing) return;
    if (last !== null) player.now += Math.min(0.25, (stamp - last) / 1000) * 100 * player.speed;
    last = stamp;
    if (player.now >= until) {
      player.now = until;
      setPlaying(false);
    }
    draw();
    if (playing) requestAnimationFrame(step);
  }

  function setPlaying(on, stop = data.end - 1) {
    if (!play) return;
    if (on && player.now >= data.end - 1) player.now = 0;
    until = stop;
    playing = on;
    last = null;
    play.textContent = on ? "Pause" : "Play";
    if (on) requestAnimationFrame(step);
  }

  function setSpeed(factor) {
    player.speed = factor;
    if (speed) speed.value = String(factor);
  }

  function element(tag, text, className) {
    const node = document.createElement(tag);
    if (text !== undefined) node.textContent = text;
    if (className) node.className = className;
    return node;
  }

  // Return the command that explains something. A report lies in its run's folder, which `roamcast serve` names.
  function explainCommand(subject) {
    const parent = decodeURIComponent(location.pathname).replace(/\/[^/]*$/, "");
    const served = document.querySelector("meta[name=folder]")?.content;
    const folder = location.protocol === "file:" ? parent : (served ?? data.folder);
    const quoted = /^[\w@%+=:,./-]+$/.test(folder) ? folder : `'${folder.replaceAll("'", `'"'"'`)}'`;
    return `roamcast explain ${quoted} ${subject}`;
  }

  // Return the hosts that a disruption has cut off at the clock's time.
  function cutOffNow({ t, cutOff }) {
    const now = Math.round(100 * player.now);
    return t <= now ? cutOff.filter(([, until]) => now < until).map(([host]) => host) : [];
  }

  const player = {
    data,
    $,
    theme,
    views,
    now: 0,
    speed: 10,
    moves: [], // the hops of all events in order of departure; a publication or a delivery has near === far
    selection: null, // see selection.js
    step: null, // the chosen row of a sequence diagram
    element,
    explainCommand,
    hostName: (host) => data.names[host] ?? String(host),
    isPlaying: () => playing,
    cutOffNow,
    resetCanvas,
    draw,
    seek,
    setPlaying,
    setSpeed,
    speeds: speed ? [...speed.options].map((option) => Number(option.value)) : [],
  };
  if (play) {
    play.addEventListener("click", () => setPlaying(!playing));
    slider.addEventListener("input", () => seek(Number(slider.value)));
    speed.addEventListener("change", () => {
      player.speed = Number(speed.value);
      draw();
    });
    slider.max = Math.max(data.end - 1, 0);
    // After Back or Forward, the browser restores the controls without telling their listeners.
    window.addEventListener("pageshow", () => {
      player.speed = Number(speed.value);
      const isMoved = Math.abs(slider.value - player.now) > Number(slider.step);
      seek(isMoved ? Number(slider.value) : player.now);
    });
  }
  window.addEventListener("resize", draw);
  window.matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    readTheme();
    draw();
  });
  player.now = Math.max(0, Math.min(data.end - 1, Math.round(data.end / 2)));
  readTheme();
  return player;
})();

// Download buttons for each chart: SVG in the light theme's colors, and its data as CSV.
"use strict";
(() => {
  // The first rule is the light theme's :root.
  const light = document.styleSheets[0].cssRules[0].style;

  function save(name, type, text) {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([text], { type }));
    link.download = name;
    link.click();
    URL.revokeObjectURL(link.href);
  }

  function standaloneSvg(svg) {
    const copy = svg.cloneNode(true);
    const [, , width, height] = copy.getAttribute("viewBox").split(" ");
    copy.setAttribute("width", width + "pt");
    copy.setAttribute("height", height + "pt");
    const text = new XMLSerializer().serializeToString(copy);
    return (
      '<?xml version="1.0" encoding="UTF-8"?>\n' +
      text.replace(/var\((--[\w-]+)\)/g, (_, name) => light.getPropertyValue(name).trim())
    );
  }

  for (const figure of document.querySelectorAll("figure[data-name]")) {
    const row = document.createElement("span");
    const name = figure.dataset.name;
    row.className = "save";
    const addButton = (kind, type, text) => {
      const button = document.createElement("button");
      button.type = "button";
      button.textContent = kind.toUpperCase();
      button.setAttribute("aria-label", `save the chart as ${kind.toUpperCase()}`);
      button.addEventListener("click", () => save(`${name}.${kind}`, type, text()));
      row.append(button);
    };
    addButton("svg", "image/svg+xml", () => standaloneSvg(figure.querySelector("svg.chart")));
    addButton("csv", "text/csv", () => JSON.parse(figure.querySelector("script").textContent));
    figure.querySelector("h3").append(row);
  }
})();

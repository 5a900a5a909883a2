// Sorts the tables of the class "sortable" by the column whose heading was clicked.
"use strict";
(() => {
  // A cell's `data-value` stands for a text that would sort wrongly, such as a time in ms.
  function valueOf(cell) {
    const text = cell.dataset.value ?? cell.textContent;
    const number = Number(text.replace(/[,%\s]/g, ""));
    return Number.isNaN(number) ? text : number;
  }

  // Numbers come before texts in both directions, so that "–" stays at the end.
  function compare(a, b, sign) {
    if (typeof a !== typeof b) return typeof a === "number" ? -1 : 1;
    return sign * (typeof a === "number" ? a - b : a.localeCompare(b, "en", { numeric: true }));
  }

  for (const heading of document.querySelectorAll("table.sortable th")) {
    const table = heading.closest("table");
    heading.addEventListener("click", () => {
      const isDescending = heading.ariaSort !== "descending";
      for (const other of table.querySelectorAll("th")) other.ariaSort = null;
      heading.ariaSort = isDescending ? "descending" : "ascending";
      const key = (row) => valueOf(row.cells[heading.cellIndex]);
      const [body] = table.tBodies;
      body.append(...[...body.rows].sort((a, b) => compare(key(a), key(b), isDescending ? -1 : 1)));
    });
  }
})();

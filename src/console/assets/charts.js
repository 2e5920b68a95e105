// Adds to the server's charts: the values under the pointer or cursor, and local time on the axis.
"use strict";

{
  const DAY = 86400000;
  const format = (options) => new Intl.DateTimeFormat("en-GB", options);
  const clock = format({ hour: "2-digit", minute: "2-digit" });
  const date = format({ day: "numeric", month: "short" });
  const full = format({ day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short" });

  const element = (name, className, text = "") => Object.assign(document.createElement(name), { className, textContent: text });
  const shape = (name, attributes) => {
    const made = document.createElementNS("http://www.w3.org/2000/svg", name);
    for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
    return made;
  };

  // Replaces the ticks at round UTC times with ticks at round local times.
  function localise(plot) {
    const [start, end, tick] = ["start", "end", "tick"].map((key) => Number(plot.dataset[key]));
    const offset = (time) => new Date(time).getTimezoneOffset() * 60000;
    const ticks = [];
    for (let local = Math.ceil((start - offset(start)) / tick) * tick; ; local += tick) {
      const time = local + offset(local + offset(local));
      if (!(time <= end)) break;
      const x = `${(100 * (time - start)) / (end - start)}%`;
      const label = shape("text", { x, y: "100%", dy: 17 });
      label.textContent = (tick < DAY ? clock : date).format(time);
      ticks.push(shape("line", { class: "grid", x1: x, x2: x, y1: 0, y2: "100%" }), label);
    }
    plot.querySelector(".ticks").replaceChildren(...ticks);
    plot.dataset.local = "";
  }

  const cursor = element("div", "chart-cursor");
  const tip = element("div", "chart-tip");
  // A chart is an image to screen readers, so they get the selected values from here.
  const spoken = element("div", "unseen");
  spoken.setAttribute("aria-live", "polite");
  document.querySelector("main").append(spoken);
  // The selected point. `block` is the element whose content live updates replace.
  let selected = null;

  const linesOf = (plot) =>
    [...plot.querySelectorAll("[data-mean]")].map((line) => ({
      name: line.dataset.name,
      style: line.getAttribute("class"),
      mean: line.dataset.mean.split(","),
      max: line.dataset.max.split(","),
    }));
  const pointsOf = (plot) => linesOf(plot)[0]?.mean.length ?? 0;

  function hide() {
    selected = null;
    cursor.remove();
    tip.remove();
  }

  function show(plot, wanted) {
    const points = pointsOf(plot);
    if (!points) return hide();
    const index = Math.max(0, Math.min(points - 1, wanted));
    selected = { block: plot.closest("[id]"), index };
    const start = Number(plot.dataset.start);
    const step = (Number(plot.dataset.end) - start) / points;
    const time = start + index * step;
    const rows = [element("div", "", full.format(time))];
    for (const { name, style, mean, max } of linesOf(plot)) {
      const [average, highest] = [mean[index], max[index]].map((value) => Number(value).toLocaleString("en"));
      const value = mean[index] === "" ? "no data" : `${average} ${plot.dataset.unit} (max ${highest})`;
      const row = element("div", "", `${name}: ${value}`);
      const sample = shape("svg", { class: style });
      sample.append(shape("path", { d: "M1 5H21" }));
      row.prepend(sample);
      rows.push(row);
    }
    for (const event of plot.querySelectorAll(".event")) {
      const point = Math.floor((Number(event.dataset.time) - start) / step);
      if (Math.abs(point - index) <= 1) rows.push(element("div", "", `${event.textContent} ${event.dataset.text}`));
    }
    tip.replaceChildren(...rows);
    plot.append(cursor, tip);
    const x = ((index + 0.5) / points) * plot.clientWidth;
    cursor.style.left = `${x}px`;
    tip.style.left = `${Math.max(0, Math.min(plot.clientWidth - tip.offsetWidth, x - tip.offsetWidth / 2))}px`;
  }

  function showAndSpeak(plot, index) {
    show(plot, index);
    spoken.textContent = selected ? [...tip.children].map((row) => row.textContent).join(". ") : "";
  }

  function point(event) {
    const plot = event.target.closest?.(".plot");
    if (!plot) return hide();
    const box = plot.getBoundingClientRect();
    show(plot, Math.floor(((event.clientX - box.left) / box.width) * pointsOf(plot)));
  }

  document.addEventListener("pointermove", point);
  document.addEventListener("pointerdown", point);
  // Live updates skip an element that has the focus, so a click must not give it to a chart.
  document.addEventListener("mousedown", (event) => event.target.closest?.(".plot") && event.preventDefault());
  document.addEventListener("focusin", ({ target }) => (target.matches(".plot") ? showAndSpeak(target, Infinity) : hide()));
  document.addEventListener("focusout", hide);
  document.addEventListener("keydown", (event) => {
    if (event.key === "Escape") return hide();
    const plot = event.target;
    if (!plot.matches?.(".plot") || event.altKey || event.ctrlKey || event.metaKey) return;
    const index = selected?.block.contains(plot) ? selected.index : pointsOf(plot);
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, PageUp: index - 10, PageDown: index + 10, Home: 0, End: Infinity }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    showAndSpeak(plot, next);
  });

  // Runs at the start, and after live updates have replaced charts.
  function refresh() {
    for (const plot of document.querySelectorAll(".plot:not([data-local])")) {
      localise(plot);
      if (selected?.block.contains(plot)) show(plot, selected.index);
    }
  }
  for (const block of document.querySelectorAll(".charts > *")) new MutationObserver(refresh).observe(block, { childList: true });
  refresh();
}

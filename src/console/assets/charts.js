// Draws the charts with uPlot. The values are in each chart's legend; the period, incidents and events are in `#timeline`.
"use strict";

{
  /** @typedef {import("./uplot/uPlot")} Plot */
  /** @type {typeof import("./uplot/uPlot")} */
  const Plot = Reflect.get(window, "uPlot");
  const DAY = 86400000;
  // A shorter drag is a click.
  const MIN_DRAG_PIXELS = 6;

  /** @param {Intl.DateTimeFormatOptions} options */
  const format = (options) => new Intl.DateTimeFormat("en-GB", options).format;
  const minutes = format({ timeStyle: "short" });
  const seconds = format({ timeStyle: "medium" });
  const date = format({ day: "numeric", month: "short" });
  const full = format({ day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short" });
  const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 }).format;

  /** @type {(selector: string, parent?: ParentNode) => HTMLElement[]} */
  const all = (selector, parent = document) => Array.from(parent.querySelectorAll(selector));
  const div = (className = "", textContent = "") => Object.assign(document.createElement("div"), { className, textContent });
  const numbers = (list = "") => list.split(",").map((value) => (value === "" ? null : Number(value)));

  const tip = div("chart-tip");
  // A chart is an image to screen readers, so they get the selected values from here.
  const spoken = div("unseen");
  spoken.setAttribute("aria-live", "polite");
  all("main")[0].append(spoken);

  function readTimeline() {
    const { dataset } = all("#timeline > div")[0];
    const [start, end, step] = [dataset.start, dataset.end, dataset.step].map(Number);
    /** @param {HTMLElement} mark */
    const read = (mark) => ({
      from: Number(mark.dataset.from),
      to: Number(mark.dataset.to ?? end),
      text: mark.textContent ?? "",
      style: getComputedStyle(mark),
    });
    const times = Array.from({ length: (end - start) / step }, (_, index) => start + (index + 0.5) * step);
    const [incidents, events] = [".shade", ".event"].map((kind) => all(`#timeline > div > ${kind}`).map(read));
    return { start, end, step, times, incidents, events, page: dataset.page ?? "" };
  }
  let timeline = readTimeline();

  /** Incidents go behind the grid and the lines, and events above the plot. @param {Plot} plot */
  function drawTimeline(plot) {
    const { ctx, bbox } = plot;
    const pixel = devicePixelRatio;
    /** @param {number} time */
    const x = (time) => plot.valToPos(Math.max(timeline.start, Math.min(timeline.end, time)), "x", true);
    ctx.save();
    for (const { from, to, style } of timeline.incidents) {
      const width = Math.max(x(to) - x(from), 3 * pixel);
      ctx.fillStyle = style.backgroundColor;
      ctx.fillRect(x(from), bbox.top, width, bbox.height);
      ctx.fillStyle = style.color;
      ctx.fillRect(x(from), bbox.top - 2 * pixel, width, 2 * pixel);
    }
    for (const { from, style } of timeline.events) {
      ctx.fillStyle = style.color;
      ctx.fillRect(x(from) - pixel, bbox.top - 10 * pixel, 2 * pixel, 6 * pixel);
    }
    ctx.restore();
  }

  /** @type {(plot: Plot, ticks: number[], axis: number, space: number, interval: number) => string[]} */
  const timeLabels = (_plot, ticks, _axis, _space, interval) =>
    ticks.map((time) => (interval < 60000 ? seconds : interval >= DAY || minutes(time) === "00:00" ? date : minutes)(time));

  class Chart {
    /** @param {HTMLElement} figure */
    constructor(figure) {
      this.figure = figure;
      this.area = all(".plot", figure)[0];
      this.lines = this.readLines();
      this.plot = this.create();
      new ResizeObserver(() => this.plot.setSize(this.size())).observe(this.area);
      this.area.addEventListener("keydown", (event) => this.press(event));
      this.area.addEventListener("focus", () => this.area.matches(":focus-visible") && this.select(Infinity));
      this.area.addEventListener("blur", () => this.deselect());
    }

    size() {
      return { width: this.area.clientWidth, height: this.area.clientHeight };
    }

    readLines() {
      return all(".legend [data-mean]", this.figure).map((item) => ({
        name: item.dataset.name,
        sample: all("svg", item)[0],
        mean: numbers(item.dataset.mean),
        max: numbers(item.dataset.max),
      }));
    }

    scale() {
      return all(".legend", this.figure)[0].dataset;
    }

    /** @returns {import("./uplot/uPlot").AlignedData} */
    data() {
      return [timeline.times, ...this.lines.flatMap((line) => [line.max, line.mean])];
    }

    /** @returns {Plot} */
    create() {
      const style = getComputedStyle(this.area);
      const axis = { stroke: style.color, font: `11px ${style.fontFamily}`, grid: { stroke: style.borderColor, width: 1 }, ticks: { show: false } };
      /** A value between two gaps has no line, so it gets a dot. @type {(plot: Plot, series: number) => number[]} */
      const isolated = ({ data }, series) =>
        [...data[series]].flatMap((value, at, values) => (value !== null && (values[at - 1] ?? values[at + 1] ?? null) === null ? [at] : []));
      const series = this.lines.flatMap(({ sample }) => {
        const { color, strokeDasharray } = getComputedStyle(sample);
        const dash = strokeDasharray.match(/\d+/g)?.map((length) => Number(length) * devicePixelRatio);
        return [
          { stroke: color, width: 1, alpha: 0.3, points: { show: false } },
          { stroke: color, width: 1.75, dash, points: { show: false, filter: isolated, size: 4, fill: color } },
        ];
      });
      /** @type {import("./uplot/uPlot").Options} */
      const options = {
        ...this.size(),
        ms: 1,
        padding: [16, 26, 0, 0],
        legend: { show: false },
        series: [{}, ...series],
        scales: { x: { range: () => [timeline.start, timeline.end] }, y: { range: () => [0, Number(this.scale().top)] } },
        axes: [
          { ...axis, size: 26, space: 70, values: timeLabels },
          { ...axis, size: 42, splits: (_plot, _axis, _min, top) => [0, top / 2, top], values: (_, ticks) => ticks.map((tick) => compact(tick)) },
        ],
        cursor: {
          y: false,
          points: { show: false },
          drag: { setScale: false, dist: MIN_DRAG_PIXELS },
          sync: { key: "history", filters: { pub: (type) => type === "mousemove" } },
        },
        hooks: { drawClear: [drawTimeline], setCursor: [(plot) => this.showValues(plot)], setSelect: [(plot) => this.zoom(plot)] },
      };
      return new Plot(options, this.data(), this.area);
    }

    /** Keeps the plot if it has the same lines, so that an update does not interrupt a drag. */
    update() {
      const names = () => this.lines.map((line) => line.name).join();
      const before = names();
      this.lines = this.readLines();
      if (names() === before) this.plot.setData(this.data());
      else this.recreate();
    }

    recreate() {
      this.plot.destroy();
      this.plot = this.create();
    }

    /** Loads the selected period, for which the server may have finer points. @param {Plot} plot */
    zoom(plot) {
      const { left, width } = plot.select;
      if (width < MIN_DRAG_PIXELS) return;
      const url = new URL(timeline.page, location.href);
      url.searchParams.set("from", new Date(plot.posToVal(left, "x")).toISOString());
      url.searchParams.set("to", new Date(plot.posToVal(left + width, "x")).toISOString());
      if (scrollY > 0) url.hash = this.figure.id;
      location.assign(url);
    }

    /** @param {Plot} plot */
    showValues(plot) {
      const { idx: index, left = -1 } = plot.cursor;
      if (typeof index !== "number" || left < 0 || !this.area.matches(":hover, :focus-visible")) {
        if (this.area.contains(tip)) tip.remove();
        return;
      }
      const { start, step, incidents, events } = timeline;
      const time = start + index * step;
      const values = this.lines.map(({ name, sample, mean, max }) => {
        const [average, highest] = [mean[index], max[index]].map((value) => value?.toLocaleString("en"));
        const row = div("", `${name}: ${average ? `${average} ${this.scale().unit} (max ${highest})` : "no data"}`);
        row.prepend(sample.cloneNode(true));
        return row;
      });
      const nearby = [...incidents, ...events].filter(({ from, to }) => from < time + 2 * step && to >= time - step);
      tip.replaceChildren(div("", full(time)), ...values, ...nearby.map(({ text }) => div("quiet", text)));
      this.area.append(tip);
      const centred = plot.over.offsetLeft + left - tip.offsetWidth / 2;
      tip.style.left = `${Math.max(0, Math.min(this.area.clientWidth - tip.offsetWidth, centred))}px`;
    }

    /** @param {number} index */
    select(index) {
      const time = timeline.times[Math.max(0, Math.min(timeline.times.length - 1, index))];
      this.plot.setCursor({ left: this.plot.valToPos(time, "x"), top: 0 });
      spoken.textContent = all("div", tip).map((row) => row.textContent).join(". ");
    }

    deselect() {
      this.plot.setCursor({ left: -10, top: -10 });
    }

    /** @param {KeyboardEvent} event */
    press(event) {
      if (event.key === "Escape") return this.deselect();
      const move = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, Home: -Infinity, End: Infinity }[event.key];
      if (!move || event.altKey || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      this.select((this.plot.cursor.idx ?? timeline.times.length) + move);
    }
  }

  const charts = all(".chart").map((figure) => new Chart(figure));
  const updates = new MutationObserver(() => {
    timeline = readTimeline();
    for (const chart of charts) chart.update();
  });
  for (const block of all("#timeline, .chart > [id]")) updates.observe(block, { childList: true });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => charts.forEach((chart) => chart.recreate()));
}

// @ts-check
/// <reference lib="dom" />
/**
 * A line chart of the last minutes, drawn by uPlot. The legend is HTML, so that screen readers can read the values.
 * Lines differ by dashes as well as by color. The cursors of all charts are synchronized.
 */
import { element, setText, syncRows } from "./dom.js";
import { count, NONE, timeOfDay } from "./format.js";

/** @import { ClusterEvent } from "../../reports/admin_bodies.ts" */
/** @typedef {import("uplot")} UPlotChart */

/** A global, because uPlot is loaded as a classic script. */
const UPlot = /** @type {typeof import("uplot")} */ (Reflect.get(globalThis, "uPlot"));

/**
 * @typedef {object} Line
 * @property {string} label
 * @property {string} color name of a CSS custom property
 * @property {number[]} [dash]
 * @property {boolean} [filled]
 */

/** Minimum range of the time axis. */
const SPAN_MIN_S = 60;
/** Events that are closer than this share a tooltip. */
const MARK_PX = 10;
const FONT = "11px system-ui, sans-serif";

export class Chart {
  #frame;
  #lines;
  #format;
  /** Positioned absolutely, so that uPlot's size doesn't affect the size it is measured from. */
  #canvas = element("div", { class: "canvas" });
  #plot = element("div", { class: "plot", "aria-hidden": "true" }, this.#canvas);
  /** @type {HTMLElement[]} */
  #values = [];
  #when = element("span", { class: "legend-time" });
  /** @type {UPlotChart | undefined} */
  #chart;
  /** @type {[number[], ...(number | null)[][]]} */
  #columns = [[]];
  /** @type {readonly ClusterEvent[]} */
  #events = [];
  #marks = element("div");

  /**
   * @param {HTMLElement} frame a figure with a heading
   * @param {readonly Line[]} lines
   * @param {(value: number | null | undefined) => string} format of the values
   * @param {number} spanS range of the time axis in seconds
   */
  constructor(frame, lines, format, spanS) {
    this.#frame = frame;
    this.#lines = lines;
    this.#format = format;
    this.spanS = spanS;
    const legend = element("ul", { class: "legend" });
    for (const { label, color, dash } of lines) {
      const value = element("span", { class: "legend-value" }, NONE);
      this.#values.push(value);
      const swatch = element("span", { class: dash ? "swatch dashed" : "swatch", "aria-hidden": "true" });
      swatch.style.setProperty("--line", `var(${color})`);
      legend.append(element("li", {}, swatch, element("span", { class: "legend-label" }, label), " ", value));
    }
    frame.append(this.#plot, element("figcaption", {}, legend, this.#when));
    new ResizeObserver(() => this.#resize()).observe(this.#plot);
  }

  /** @param {[number[], ...(number | null)[][]]} columns times in seconds, then one column for each line */
  show(columns) {
    this.#columns = columns;
    this.#chart?.setData(/** @type {import("uplot").AlignedData} */ (columns));
    this.#updateLegend(this.#chart?.cursor.idx);
  }

  /** @param {readonly ClusterEvent[]} events to be marked, with their texts as tooltips */
  mark(events) {
    this.#events = events;
    if (this.#chart !== undefined) this.#placeMarks(this.#chart);
  }

  /** @param {UPlotChart} chart */
  #placeMarks({ over }) {
    if (this.#marks.parentNode !== over) over.append(this.#marks);
    const [from, to] = this.#range();
    const width = over.clientWidth;
    // An event can be newer than the last sample.
    const marks = this.#events.filter(({ time }) => time / 1000 >= from)
      .map((event) => ({ ...event, x: width * Math.min(1, (event.time / 1000 - from) / (to - from)) }));
    syncRows(
      this.#marks,
      marks,
      (mark) => String(marks.indexOf(mark)),
      () => element("span", { class: "mark" }, "▼"),
      (at, mark) => {
        at.style.left = `${mark.x}px`;
        at.dataset.type = mark.type;
        at.title = marks.filter(({ x }) => Math.abs(x - mark.x) < MARK_PX)
          .map(({ time, node, text }) => `${timeOfDay(time)} ${node} ${text}`).join("\n");
      },
    );
  }

  /** Recreates the chart, because uPlot gets its colors when it is created. */
  restyle() {
    this.#chart?.destroy();
    this.#chart = undefined;
    this.#resize();
  }

  #resize() {
    const { clientWidth: width, clientHeight: height } = this.#plot;
    if (width === 0) return;
    if (this.#chart === undefined) this.#chart = this.#create(width, height);
    else if (this.#chart.width !== width || this.#chart.height !== height) this.#chart.setSize({ width, height });
  }

  /**
   * @param {number} width
   * @param {number} height
   */
  #create(width, height) {
    const probe = this.#frame.appendChild(element("span", { hidden: "" }));
    /** @param {string} value a CSS color; a canvas doesn't support custom properties */
    const resolved = (value) => {
      probe.style.color = value;
      return getComputedStyle(probe).color;
    };
    /** @param {string} name */
    const color = (name) => resolved(`var(${name})`);
    const axis = {
      stroke: color("--muted"),
      font: FONT,
      grid: { stroke: color("--line-soft"), width: 1 },
      ticks: { show: false },
    };
    const format = this.#format;
    /** @type {import("uplot").Options} */
    const options = {
      width,
      height,
      padding: [10, 28, 0, 0],
      legend: { show: false },
      cursor: { sync: { key: "all" }, y: false, drag: { x: false, y: false }, points: { size: 6 } },
      scales: {
        x: { time: true, range: () => this.#range() },
        // Starts at zero, so that the noise of an idle node isn't magnified.
        y: { range: (_, __, max) => [0, !max || max <= 0 ? 1 : max * 1.1] },
      },
      axes: [
        { ...axis, size: 28, gap: 8, space: 70, values: (_, splits) => splits.map((s) => timeOfDay(s * 1000)) },
        {
          ...axis,
          size: 58,
          space: 26,
          // Counts are integers, so fractional ticks have no label.
          values: (_, splits) => splits.map((split) => format === count && split % 1 !== 0 ? "" : format(split)),
        },
      ],
      series: [
        {},
        ...this.#lines.map((line) => ({
          label: line.label,
          stroke: color(line.color),
          width: 1.75,
          ...(line.dash ? { dash: line.dash } : {}),
          ...(line.filled ? { fill: resolved(`color-mix(in srgb, var(${line.color}) 14%, transparent)`) } : {}),
          points: { show: false },
        })),
      ],
      hooks: {
        draw: [(chart) => this.#placeMarks(chart)],
        setCursor: [(chart) => this.#updateLegend(chart.cursor.idx)],
      },
    };
    probe.remove();
    return new UPlot(options, /** @type {import("uplot").AlignedData} */ (this.#columns), this.#canvas);
  }

  /** @returns {[number, number]} */
  #range() {
    const [times] = this.#columns;
    const last = times.at(-1) ?? Date.now() / 1000;
    return [Math.max(last - this.spanS, Math.min(times[0] ?? last, last - SPAN_MIN_S)), last];
  }

  /** @param {number | null | undefined} index of the point under the cursor; default: the last point */
  #updateLegend(index) {
    const [times, ...columns] = this.#columns;
    const shown = index ?? times.length - 1;
    columns.forEach((column, i) => {
      const value = this.#values[i];
      if (value !== undefined) setText(value, this.#format(column[shown]));
    });
    const time = index === null || index === undefined ? undefined : times[index];
    setText(this.#when, time === undefined ? "" : `at ${timeOfDay(time * 1000)}`);
  }
}

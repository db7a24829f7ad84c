// Small line charts over the last minutes: SVG, with marks for events, and a crosshair for pointer and arrow keys.

import { attribute, el, svg, text } from './dom.js';

const HEIGHT = 182;
const MARGIN = { top: 18, right: 10, bottom: 22, left: 52 };
const LONGEST_MILLIS = 15 * 60_000;
const SHORTEST_MILLIS = 60_000;
const MAX_SAMPLES = 1200;
/** Samples further apart than this are drawn with a gap between them. */
export const GAP_MILLIS = 12_000;

/** The pointer selects a mark from this distance, in pixels. */
const MARK_REACH = 6;
const FINGER_REACH = 14;
/** The width and height that a mark's shape needs, in pixels. */
const MARK_SIZE = 11;
/** A selected sample shows the events this near to it: half a step of the history, and the jitter of the ages. */
const MARK_MILLIS = 3000;

/** The kinds of events. Each has a shape around (0, 0), so that colour is not the only difference. */
const MARKS = {
  CLUSTER_EVENT_KIND_ELECTION: { name: 'election', label: 'election', shape: 'M0,-5L5,0L0,5L-5,0Z' },
  CLUSTER_EVENT_KIND_MOVE: { name: 'move', label: 'move', shape: 'M-4,-5L5,0L-4,5Z' },
  CLUSTER_EVENT_KIND_LOAD: { name: 'load', label: 'table load', shape: 'M-4,-4H4V4H-4Z' },
  CLUSTER_EVENT_KIND_PAUSE: { name: 'pause', label: 'long pause', shape: 'M-4,-5H-1V5H-4ZM1,-5H4V5H1Z' },
};

const timeOf = (at) => new Date(at).toLocaleTimeString('en-GB');

/** The items of the legend that explains the marks of all charts. */
export function marksLegend() {
  const icon = ({ name, shape }) => svg('svg', { class: `mark ${name}`, width: 12, height: 12, viewBox: '-6 -6 12 12', 'aria-hidden': 'true' }, svg('path', { d: shape }));
  return Object.values(MARKS).map((mark) => el('li', {}, icon(mark), mark.label));
}

/** The recent samples and events, bounded by the chart's time window. */
export class Samples {
  constructor() {
    this.list = [];
    this.events = [];
  }

  /** @param events those of a response that has arrived at the time `now` */
  setEvents(now, events) {
    this.events = events
      .filter((event) => Object.hasOwn(MARKS, event.kind))
      .map((event) => ({
        ...MARKS[event.kind],
        at: now - Number(event.age_millis ?? 0),
        description: event.count > 1 ? `${event.description}, and ${event.count - 1} more` : event.description,
      }));
  }

  /** @param values by series; null: not known */
  add(at, values) {
    this.list.push({ at, values });
    const oldest = at - LONGEST_MILLIS - GAP_MILLIS;
    while (this.list.length > MAX_SAMPLES || this.list[0].at < oldest) {
      this.list.shift();
    }
  }

  /** Replaces what is known about the time after `since` by `[{at, values}]`, the oldest first. */
  backfill(since, samples) {
    this.list = this.list.filter((one) => one.at <= since);
    samples.filter((one) => one.at > since).forEach((one) => this.add(one.at, one.values));
  }
}

const colourOf = (series) => series.colour ?? series.id;

export class LineChart {
  /**
   * @param series see `setSeries`
   * @param format of values; @param tick of the axis labels
   */
  constructor(place, { title, series, format, tick, samples }) {
    Object.assign(this, { format, tick, samples, chosen: null, marked: [] });
    this.legend = el('ul', { class: 'legend' });
    this.when = el('span', { class: 'quiet when' }, 'now');
    this.drawing = svg('svg', { height: HEIGHT, 'aria-hidden': 'true' });
    this.grid = svg('g', { class: 'grid' });
    this.lines = svg('g');
    this.hair = svg('g', { class: 'hair', visibility: 'hidden' });
    this.marks = svg('g');
    this.note = el('ul', { class: 'events', hidden: true });
    this.drawing.append(this.grid, this.marks, this.lines, this.hair);
    this.plot = el('div', { class: 'plot', tabindex: 0, role: 'group', 'aria-label': `${title}. Use the left and right arrow keys to read the values, and Page Up and Page Down to go to the events.` }, this.drawing, this.note);
    this.spoken = el('p', { class: 'hidden', 'aria-live': 'polite' });
    place.append(el('h3', {}, title, this.when), this.legend, this.plot, this.spoken);
    this.setSeries(series);
    this.#listen();
    new ResizeObserver(() => this.draw()).observe(this.plot);
  }

  /** @param series `[{id, label, colour?, dashed?, unfilled?}]`; the colour is a class, by default the id */
  setSeries(series) {
    if (JSON.stringify(series) === JSON.stringify(this.series)) {
      return;
    }
    this.series = series;
    this.values = series.map(() => el('b', { class: 'value' }));
    this.legend.replaceChildren(
      ...series.map((one, i) => el('li', { class: colourOf(one) }, el('span', { class: one.dashed ? 'stroke dashed' : 'stroke' }), one.label, ' ', this.values[i])),
    );
    this.paths = series.map((one) => svg('path', { class: one.dashed ? `${colourOf(one)} dashed` : colourOf(one) }));
    this.areas = series.map((one) => (one.dashed || one.unfilled ? null : svg('path', { class: `${colourOf(one)} area` })));
    this.lines.replaceChildren(...this.areas.filter(Boolean), ...this.paths);
  }

  #listen() {
    const point = (event) => {
      const x = event.clientX - this.drawing.getBoundingClientRect().left;
      const mark = nearest(this.marked, this.#time(x));
      const reach = event.pointerType === 'touch' ? FINGER_REACH : MARK_REACH;
      this.#choose(mark && Math.abs(this.#x(mark.at) - x) <= reach ? mark.sample : nearest(this.samples.list, this.#time(x)), false);
    };
    this.plot.addEventListener('pointerdown', point);
    this.plot.addEventListener('pointermove', point);
    // A finger leaves the chart as soon as it is lifted. Its choice stays until the focus moves on.
    this.plot.addEventListener('pointerleave', (event) => event.pointerType === 'touch' || this.#choose(null, false));
    this.plot.addEventListener('pointercancel', () => this.#choose(null, false));
    this.plot.addEventListener('blur', () => this.#choose(null, false));
    this.plot.addEventListener('keydown', (event) => {
      const list = this.samples.list;
      const at = this.chosen === null ? list.length : list.indexOf(this.chosen);
      const marked = this.marked.map((mark) => list.indexOf(mark.sample));
      const [earlier, later] = [marked.findLast((i) => i < at) ?? at, marked.find((i) => i > at) ?? at];
      const next = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: list.length - 1, PageUp: earlier, PageDown: later }[event.key];
      if (next !== undefined && list.length > 0) {
        event.preventDefault();
        this.#choose(list[Math.min(Math.max(next, 0), list.length - 1)], true);
      } else if (event.key === 'Escape') {
        this.#choose(null, false);
      }
    });
  }

  #choose(sample, aloud) {
    this.chosen = sample;
    this.#read();
    if (aloud && sample) {
      const values = this.series.map((one) => `${one.label} ${this.#shown(sample, one)}`).join(', ');
      text(this.spoken, [`${this.when.textContent}: ${values}`, ...this.#chosenMarks().map((mark) => mark.description)].join('. '));
    }
  }

  #chosenMarks() {
    return this.chosen ? this.marked.filter((mark) => mark.sample === this.chosen || Math.abs(mark.at - this.chosen.at) <= MARK_MILLIS) : [];
  }

  #shown(sample, one) {
    const value = sample?.values[one.id];
    return value === null || value === undefined ? '–' : this.format(value);
  }

  /** The legend shows the selected sample, or else the latest one. */
  #read() {
    const list = this.samples.list;
    if (this.chosen && !list.includes(this.chosen)) {
      this.chosen = null;
    }
    const sample = this.chosen ?? list[list.length - 1];
    text(this.when, this.chosen ? timeOf(this.chosen.at) : 'now');
    this.series.forEach((one, i) => text(this.values[i], this.#shown(sample, one)));
    const marks = this.#chosenMarks();
    this.note.hidden = marks.length === 0;
    this.note.replaceChildren(...marks.map((mark) => el('li', {}, el('span', { class: 'quiet' }, timeOf(mark.at)), ' ', mark.description)));
    this.hair.setAttribute('visibility', this.chosen ? 'visible' : 'hidden');
    if (this.chosen) {
      this.#cross(this.chosen);
    }
  }

  #cross(sample) {
    const x = this.#x(sample.at);
    const dots = this.series
      .filter((one) => Number.isFinite(sample.values[one.id]))
      .map((one) => svg('circle', { class: colourOf(one), cx: x, cy: this.#y(sample.values[one.id]), r: 3.5 }));
    this.hair.replaceChildren(svg('line', { x1: x, x2: x, y1: MARGIN.top, y2: HEIGHT - MARGIN.bottom }), ...dots);
  }

  #x(at) {
    return MARGIN.left + ((at - this.from) / (this.to - this.from)) * this.width;
  }

  #time(x) {
    return this.from + ((x - MARGIN.left) / this.width) * (this.to - this.from);
  }

  #y(value) {
    return HEIGHT - MARGIN.bottom - (value / this.top) * (HEIGHT - MARGIN.top - MARGIN.bottom);
  }

  draw() {
    const list = this.samples.list;
    this.width = this.plot.clientWidth - MARGIN.left - MARGIN.right;
    if (this.width <= 0) {
      return;
    }
    this.to = list.length > 0 ? list[list.length - 1].at : Date.now();
    const seen = list.length > 0 ? this.to - list[0].at : 0;
    this.from = this.to - Math.min(LONGEST_MILLIS, Math.max(SHORTEST_MILLIS, seen));
    const shown = list.filter((one) => one.at >= this.from);
    const highest = shown.reduce((most, one) => Math.max(most, ...this.series.map((s) => one.values[s.id] ?? 0)), 0);
    const step = niceStep(highest);
    this.top = Math.max(step, Math.ceil(highest / step) * step);
    this.#drawGrid(step);
    this.#drawMarks(shown);
    this.series.forEach((one, i) => {
      const { line, area } = this.#trace(shown, one.id);
      attribute(this.paths[i], 'd', line);
      if (this.areas[i]) {
        attribute(this.areas[i], 'd', area);
      }
    });
    this.#read();
  }

  /** An event belongs to the sample that is nearest in time, through which the keys reach it. */
  #drawMarks(shown) {
    const events = shown.length === 0 ? [] : this.samples.events.filter((event) => event.at >= this.from);
    this.marked = events.map((event) => ({ ...event, sample: nearest(shown, event.at) }));
    this.marks.replaceChildren(
      ...this.marked.map(({ name, shape, at }) => {
        // A load or a move often comes with an election, so a mark goes below those of other kinds that it would cover.
        const above = new Set(this.marked.filter((other) => other.name < name && Math.abs(this.#x(other.at) - this.#x(at)) < MARK_SIZE).map((other) => other.name));
        const y = 7 + MARK_SIZE * above.size;
        return svg('g', { class: `mark ${name}`, transform: `translate(${this.#x(at).toFixed(1)},${y})` }, svg('line', { y1: 6, y2: HEIGHT - MARGIN.bottom - y }), svg('path', { d: shape }));
      }),
    );
  }

  #drawGrid(step) {
    const marks = [];
    const right = MARGIN.left + this.width;
    for (let value = 0; value <= this.top + step / 2; value += step) {
      const y = this.#y(value);
      marks.push(svg('line', { x1: MARGIN.left, x2: right, y1: y, y2: y }));
      marks.push(svg('text', { x: MARGIN.left - 8, y: y + 4, 'text-anchor': 'end' }, this.tick(value)));
    }
    const span = this.to - this.from;
    const every = [20_000, 60_000, 120_000].find((millis) => span / millis <= 5) ?? 300_000;
    const minutes = every >= 60_000;
    for (let ago = 0; ago <= span; ago += every) {
      const label = ago === 0 ? 'now' : minutes ? `−${ago / 60_000} min` : `−${ago / 1000} s`;
      marks.push(svg('text', { x: this.#x(this.to - ago), y: HEIGHT - 5, 'text-anchor': ago === 0 ? 'end' : 'middle' }, label));
    }
    this.grid.replaceChildren(...marks);
  }

  #trace(shown, id) {
    const base = this.#y(0).toFixed(1);
    let line = '';
    let area = '';
    let last = null;
    for (const sample of shown) {
      const value = sample.values[id];
      if (!Number.isFinite(value)) {
        area += last === null ? '' : `V${base}Z`;
        last = null;
        continue;
      }
      const x = this.#x(sample.at).toFixed(1);
      const point = `${x},${this.#y(value).toFixed(1)}`;
      if (last === null || sample.at - last > GAP_MILLIS) {
        area += `${last === null ? '' : `V${base}Z`}M${x},${base}L${point}`;
        line += `M${point}`;
      } else {
        line += `L${point}`;
        area += `L${point}`;
      }
      last = sample.at;
    }
    return { line, area: last === null ? area : `${area}V${base}Z` };
  }
}

function nearest(items, time) {
  return items.reduce((best, one) => (!best || Math.abs(one.at - time) < Math.abs(best.at - time) ? one : best), null);
}

/** Picks a step of 1, 2 or 5 times a power of ten that gives three to five grid lines. */
function niceStep(highest) {
  if (highest <= 0) {
    return 1;
  }
  const rough = highest / 3;
  const power = 10 ** Math.floor(Math.log10(rough));
  return [1, 2, 5, 10].map((factor) => factor * power).find((step) => step >= rough);
}

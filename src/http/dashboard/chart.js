// Charts with scales, whose values can be read by mouse, touch and keyboard.

import { make, svg } from './elements.js';
import { clock, now } from './format.js';

const HEIGHT = 118, LEFT = 52, RIGHT = 8, TOP = 8, BOTTOM = 20;
const MINUTE = 60000, DAY = 1440 * MINUTE;

/** The charts that share a cursor, so that they can be compared. The cursor is `null` for the present. */
const linked = { charts: [], cursor: null };

/** At most about `most` round local times between two moments, each with its label. */
function ticks(from, to, most) {
  const fitting = (steps, unit) => steps.find(step => (to - from) / unit / step <= most);
  const minutes = fitting([1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720], MINUTE), days = fitting([1, 2, 4, 7, 14, 28], DAY);
  const months = fitting([1, 2, 3, 4], 31 * DAY) ?? 6, start = new Date(from), found = [];
  const [year, month, day] = [start.getFullYear(), start.getMonth(), start.getDate()];
  for (let n = 0; ; n++) {
    const at = minutes ? new Date(year, month, day, 0, n * minutes) : days ? new Date(year, month, day + n * days) : new Date(year, n * months);
    if (at > to) return found;
    if (at >= from) found.push([+at, minutes ? clock(+at).slice(-5) : at.toLocaleDateString('en', { month: 'short', day: days && 'numeric' })]);
  }
}

/** The next round number: one digit, or 25, and zeros. Sizes are round in their own unit. */
function nice(value, base) {
  const unit = base ** Math.max(0, Math.floor(Math.log(value) / Math.log(base)));
  const power = 10 ** Math.floor(Math.log10(value / unit)) * unit;
  return [1, 2, 2.5, 5, 10].find(step => step * power >= value * 0.9999) * power;
}

export class Chart {
  /**
   * `lines` have a `name` and a function `of` a sample. `format` writes values, `limit` is a value to
   * compare them with, `base` the factor between units, and `spanMs` how much time is shown. A `floating` scale need not begin at 0.
   * `moment` writes the time at the cursor, and a line's `exact` its value. A chart that is `alone` has its own cursor.
   */
  constructor(title, { lines, format, base = 1000, spanMs = 60 * MINUTE, gapMs = 45000, floating = false, alone = false,
    moment = ms => `at ${clock(ms, true)}` }) {
    Object.assign(this, { title, lines, format, base, spanMs, gapMs, floating, moment, samples: [], limit: 0 });
    this.values = make('p', 'values');
    this.plot = make('div', 'plot');
    this.picture = svg('svg', { 'aria-hidden': 'true' });
    this.plot.append(this.picture);
    this.note = make('small');
    this.element = make('article', 'chart', title && make('h3', '', title), this.values, this.note, this.plot);
    this.listen();
    new ResizeObserver(() => this.draw()).observe(this.plot);
    this.group = alone ? { charts: [], cursor: null } : linked;
    this.group.charts.push(this);
  }

  point(ms) {
    this.group.cursor = ms;
    this.group.charts.forEach(chart => chart.drawCursor());
  }

  listen() {
    Object.assign(this.plot, { tabIndex: 0, role: 'slider', ariaLabel: `${this.title || 'Value'} by time`, ariaValueMin: 0 });
    const nearest = event => {
      const x = event.clientX - this.plot.getBoundingClientRect().left;
      const at = this.from + (x - this.left) / (this.width - this.left - RIGHT) * (this.to - this.from);
      this.point(this.sampleAt(at)?.time_ms ?? null);
    };
    this.plot.onpointermove = this.plot.onpointerdown = nearest;
    this.plot.onpointerleave = this.plot.onblur = () => this.point(null);
    this.plot.onkeydown = event => {
      const steps = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -30, PageUp: 30, Home: -1e9, End: 1e9 };
      if (event.key === 'Escape') return this.point(null);
      if (!(event.key in steps) || !this.samples.length) return;
      event.preventDefault();
      const last = this.samples.length - 1, at = this.group.cursor === null ? last : this.samples.indexOf(this.sampleAt(this.group.cursor));
      this.point(this.samples[Math.min(last, Math.max(0, at + steps[event.key]))].time_ms);
    };
  }

  sampleAt(ms) {
    const closer = (best, sample) => !best || Math.abs(sample.time_ms - ms) < Math.abs(best.time_ms - ms) ? sample : best;
    return this.samples.reduce(closer, null);
  }

  update(samples, limit = 0, note = '') {
    Object.assign(this, { samples, limit });
    if (this.note.textContent !== note) this.note.textContent = note;
    this.draw();
  }

  draw() {
    this.width = this.plot.clientWidth;
    if (!this.width) return;
    this.to = now();
    const first = this.samples[0]?.time_ms ?? this.to;
    this.from = Math.max(this.to - this.spanMs, Math.min(first, this.to - this.spanMs / 30));
    const shown = this.samples.filter(sample => sample.time_ms >= this.from);
    const values = shown.flatMap(sample => this.lines.map(line => line.of(sample)));
    const highest = Math.max(...values, this.floating ? -Infinity : 0), lowest = Math.min(...values, this.floating ? Infinity : 0);
    const range = highest > lowest ? highest - lowest : Math.abs(highest) || 2;
    // A smaller step would vanish beside a large number.
    const step = nice(Math.max(range, Math.abs(highest) / 1e12) / 2, this.base);
    this.least = Number.isFinite(lowest) ? Math.floor(lowest / step) * step : 0;
    this.most = Math.max(Math.ceil((Number.isFinite(highest) ? highest : 0) / step) * step, this.least + step);
    const marks = Array.from({ length: Math.round((this.most - this.least) / step) + 1 }, (_, at) => this.least + at * step);
    this.left = Math.max(LEFT, 12 + 6.3 * Math.max(...marks.map(value => this.format(value).length)));
    this.picture.setAttribute('viewBox', `0 0 ${this.width} ${HEIGHT}`);
    this.marker = svg('g', { class: 'marker' });
    const dots = shown.filter(sample => sample.isMarked)
      .map(sample => svg('circle', { cx: this.x(sample.time_ms), cy: this.y(this.lines[0].of(sample)), r: 4, class: 'dot1' }));
    this.picture.replaceChildren(...this.scale(marks), ...this.times(), ...this.curves(shown), ...dots, this.marker);
    this.drawCursor();
  }

  x(ms) { return this.left + (ms - this.from) / (this.to - this.from) * (this.width - this.left - RIGHT); }
  y(value) { return TOP + (this.most - value) / (this.most - this.least) * (HEIGHT - TOP - BOTTOM); }

  scale(marks) {
    const elements = marks.flatMap(value => [
      svg('line', { x1: this.left, x2: this.width - RIGHT, y1: this.y(value), y2: this.y(value), class: 'grid' }),
      svg('text', { x: this.left - 6, y: this.y(value) + 4, 'text-anchor': 'end' }, this.format(value)),
    ]);
    if (this.limit && this.limit <= this.most) {
      elements.push(svg('line', { x1: this.left, x2: this.width - RIGHT, y1: this.y(this.limit), y2: this.y(this.limit), class: 'limit' }));
    }
    return elements;
  }

  times() {
    const most = Math.max(2, Math.floor((this.width - this.left) / 70));
    const elements = [];
    for (const [at, label] of ticks(this.from, this.to, most)) {
      const x = this.x(at);
      if (x < this.left + 10 || x > this.width - 18) continue;
      elements.push(svg('text', { x, y: HEIGHT - 4, 'text-anchor': 'middle' }, label));
    }
    return elements;
  }

  curves(shown) {
    const runs = [];
    shown.forEach((sample, at) => {
      if (at === 0 || sample.time_ms - shown[at - 1].time_ms > this.gapMs) runs.push([]);
      runs.at(-1).push(sample);
    });
    return this.lines.flatMap((line, number) => runs.flatMap(run => {
      const points = run.map(sample => `${this.x(sample.time_ms).toFixed(1)} ${this.y(line.of(sample)).toFixed(1)}`);
      if (points.length === 1) points.push(points[0]);
      const path = 'M' + points.join('L'), ends = [run.at(-1), run[0]].map(sample => `${this.x(sample.time_ms)} ${this.y(this.floating ? this.least : 0)}`);
      return [
        number === 0 && svg('path', { d: `${path}L${ends.join('L')}Z`, class: 'area' }),
        svg('path', { d: path, class: `line line${number}` }),
      ].filter(Boolean);
    }));
  }

  drawCursor() {
    if (!this.marker) return;
    const sample = this.group.cursor === null ? this.samples.at(-1) : this.sampleAt(this.group.cursor);
    const isShown = sample && this.group.cursor !== null && sample.time_ms >= this.from;
    this.marker.replaceChildren(...isShown ? [
      svg('line', { x1: this.x(sample.time_ms), x2: this.x(sample.time_ms), y1: TOP, y2: HEIGHT - BOTTOM }),
      ...this.lines.map((line, number) => svg('circle', { cx: this.x(sample.time_ms), cy: this.y(line.of(sample)), r: 3.5, class: `dot${number}` })),
    ] : []);
    const values = sample ? this.lines.map((line, number) => make('span', `value value${number}`, line.name && make('i', '', line.name), line.exact?.(sample) ?? this.format(line.of(sample)))) : ['–'];
    this.values.replaceChildren(...values, isShown ? make('small', '', this.moment(sample.time_ms)) : '');
    this.plot.ariaValueText = this.values.textContent;
    this.plot.ariaValueNow = sample ? this.samples.indexOf(sample) : 0;
    this.plot.ariaValueMax = Math.max(0, this.samples.length - 1);
  }
}

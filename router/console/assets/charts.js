// Charts over time, mostly the last five minutes. All show the same time, and the cursor of one is that of all.
import {clock, day, el, minute, text} from './ui.js';
import {live, shownSKUs} from './live.js';
import {marks as marksOf} from './diary.js';
import {serverNow} from './server-clock.js';

const charts = new Set();
const SHORTEST = 60; // seconds that a chart shows at the least: at first it fills up
const GAP = 4; // seconds from one value to the next that a line bridges
const font = '500 12px Archivo, system-ui, sans-serif';

// color reads a color of the style sheet, which knows whether it is dark.
const color = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => charts.forEach((c) => c.remake()));

// whole are the steps of an axis for things that are counted.
const whole = Array.from({length: 10}, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();

// chart makes a chart. layers: [{color, of: second → number or null, line?}], drawn on top of each other
// from the first, which is at the bottom; a layer with line is not stacked. height in pixels. label: what
// it shows, for those who don't see it. format makes the texts of the axis. onPoint gets the second
// under the cursor, or null. incrs are the steps of the axis.
// source has the seconds and notes: five minutes until now, unless something else is given.
export function chart({layers, height, label, format, incrs = whole, source = live, onPoint = () => {}, top = () => null}) {
  const box = el('div.chart', {role: 'img'});
  let plot;
  const series = (l) => ({
    stroke: l.line ? color(l.color) : undefined, width: l.line ?? 0, fill: l.line ? undefined : color(l.color),
    points: {show: false, size: 4, width: 0, fill: color(l.color), filter: l.line ? alone : () => null},
  });
  const make = () => {
    plot?.destroy();
    plot = new uPlot({
      width: box.clientWidth || 600, height, legend: {show: false}, padding: [18, 0, 0, 0],
      cursor: {y: false, points: {show: false}, drag: {x: false, y: false}, sync: {key: source === live ? 'time' : 'after'}},
      select: {show: false},
      scales: {x: {time: true, range: () => [data.from, data.to]}, y: {range: (_, __, max) => [0, top() ?? nice(max)]}},
      axes: [ // the times are at least a second apart
        {stroke: color('muted'), font, size: 26, grid: {show: false}, ticks: {show: false}, space: (_, __, from, to, width) => Math.max(100, 0.99 * width / (to - from)), values: times},
        {stroke: color('muted'), font, size: 48, gap: 6, grid: {stroke: color('line'), width: 1}, ticks: {show: false}, space: 36, incrs, values: (_, all) => all.map(format)},
      ],
      // The highest sum is drawn first, and the lower ones on it.
      series: [{}, ...layers.map(series).reverse()],
      hooks: {draw: [(u) => marks(u, marksOf(source.notes, source === live ? shownSKUs(live.moment) : [source.name], source !== live))], setCursor: [(u) => onPoint(u.cursor.idx === null || u.cursor.idx === undefined ? null : data.seconds[u.cursor.idx])]},
    }, data.columns, box);
  };
  let data = {from: 0, to: 1, seconds: [], columns: [[], ...layers.map(() => [])]};
  const self = {
    element: box,
    remake: make,
    update(summary) {
      data = columnsOf(layers, source);
      if (plot) plot.setData(data.columns); else make();
      if (box.getAttribute('aria-label') !== `${label}. ${summary}`) box.setAttribute('aria-label', `${label}. ${summary}`);
    },
    close() { charts.delete(self); sizes.disconnect(); plot?.destroy(); },
  };
  const sizes = new ResizeObserver(() => plot && box.clientWidth && plot.setSize({width: box.clientWidth, height}));
  sizes.observe(box);
  charts.add(self);
  return self;
}

// columnsOf turns the seconds into what is drawn: sums from the bottom up.
function columnsOf(layers, source) {
  const {seconds} = source;
  const columns = layers.map(() => []);
  for (const s of seconds) {
    let sum = 0;
    layers.forEach((l, i) => {
      const value = l.of(s);
      if (!l.line && value !== null) sum += value;
      columns[i].push(value === null ? null : l.line ? value : sum);
    });
  }
  columns.forEach(bridge);
  return {...(source === live ? span() : {from: seconds[0].at, to: seconds.at(-1).at}), seconds, columns: [seconds.map((s) => s.at), ...columns.reverse()]};
}

// span is the time that all charts show: since the SKU's figures begin. The figures of a limit group can begin after
// the peak of its sale, so its charts begin with the first request.
function span() {
  const to = live.seconds.at(-1)?.at ?? serverNow() / 1000;
  const hasRequests = (s) => s.reserved + s.sold_out + s.refused + s.failed > 0;
  const from = live.seconds.find((s) => s.stock || (live.moment.group && hasRequests(s)))?.at ?? to;
  return {from, to: Math.max(to, from + SHORTEST)};
}

// bridge lets a line go on where a few samples are missing. In a longer gap there was nothing to draw.
function bridge(column) {
  let last = -1;
  column.forEach((value, i) => {
    if (value === null) return;
    if (last >= 0 && i - last <= GAP) column.fill(undefined, last + 1, i);
    last = i;
  });
}

// alone lists the values without a neighbor, which no line shows.
function alone(u, series) {
  const near = (i, step) => { while (u.data[series][i += step] === undefined && i > 0 && i < u.data[0].length); return u.data[series][i] ?? null; };
  return u.data[0].flatMap((_, i) => ((u.data[series][i] ?? null) !== null && near(i, -1) === null && near(i, 1) === null ? [i] : []));
}

// times are the texts of the axis below. At the ends they would not fit.
function times(u, all) {
  const seconds = all.some((t) => t % 60);
  const {min, max} = u.scales.x;
  const edge = (max - min) * 28 / u.width; // half a text
  const name = (at) => (max - min > 86_400 && new Date(at).setHours(0, 0, 0, 0) === at ? day(at) : (seconds ? clock : minute)(at));
  return all.map((t) => (t < min + edge || t > max - edge ? '' : name(t * 1000)));
}

// nice is a round number above a highest value, with some air. It has few steps, so that scales seldom move.
function nice(max) {
  if (!(max > 0)) return 1;
  const power = 10 ** Math.floor(Math.log10(max));
  return [1, 1.5, 2, 3, 5, 7.5, 10].find((step) => step * power >= max * 1.05) * power || 20 * power;
}

// marks draws what was changed, and when nodes went and came.
function marks(u, all) {
  const {ctx, bbox} = u;
  const scale = devicePixelRatio;
  ctx.save();
  ctx.font = font.replace('12px', `${12 * scale}px`);
  ctx.textAlign = 'left';
  const named = []; // from where to where there are names, with the lines that they belong to
  const drawn = []; // A script that changes each size in turn would otherwise draw a solid band.
  for (const mark of all) {
    const x = Math.round(u.valToPos(mark.at, 'x', true));
    if (x < bbox.left || x > bbox.left + bbox.width || drawn.some((other) => Math.abs(other - x) < 4 * scale)) continue;
    drawn.push(x);
    ctx.strokeStyle = ctx.fillStyle = color(mark.bad ? 'bad' : 'ink');
    const {width} = ctx.measureText(mark.text);
    const gap = 5 * scale;
    const [from, to] = x > bbox.left + 0.8 * bbox.width ? [x - gap - width, x] : [x, x + gap + width];
    const free = named.every((n) => to + gap < n.from || from > n.to + gap);
    if (free) {
      ctx.fillText(mark.text, from === x ? x + gap : from, bbox.top - 6 * scale);
      named.push({from, to});
    }
    ctx.setLineDash([3 * scale, 3 * scale]);
    ctx.lineWidth = scale;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top - (free ? 16 * scale : 0)); // else it would cross the name of another
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

// legend shows the values of layers with their colors, and of when they are.
export function legend(items) {
  const values = items.map((i) => el('b'));
  const time = el('li.time');
  const element = el('ul.legend', {}, ...items.map((item, n) => el('li', {}, el(`i.${item.color}`), values[n], ` ${item.name}`)), time);
  return {element, update(second, at) {
    text(time, at);
    items.forEach((item, i) => text(values[i], second ? item.show(second) : '–'));
  }};
}

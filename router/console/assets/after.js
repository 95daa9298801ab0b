// After the sale: what was sold and who got nothing, on one page to print and to pass on.
import {NOT_TRACKED, attempt, brief, count, duration, el, isTracked, joinWithAnd, keyed, say, skuLink, skuPath, stamp, text, units} from './ui.js';
import {withParameters} from './address.js';
import {bundleSummary} from './bundle-report.js';
import {chart, legend} from './charts.js';
import {concernsSales, notes} from './diary.js';
import {exportButton} from './export.js';
import {combineCoverage, incompleteNotice, isIncomplete} from './incomplete.js';
import {findGroup, groupReportLink} from './limit-group.js';
import {menu} from './menu.js';
import {ESTIMATE_NAME, describeEstimate, describeMissedDemand, estimatedDemand, explainEstimate, missedDemand} from './missed-demand.js';
import {LONG_TIMEOUT, pageReader} from './page-reads.js';
import {describeMissingUnits, splitShortfall} from './safety-stock.js';
import {serverNow} from './server-clock.js';
import {parts} from './stock.js';
import {describeRange, timeRange} from './time-range.js';

// reasons are what buyers were told, in their order on the way to a unit. What is not here is one of the last kind.
const reasons = [
  {name: 'reserved', color: 'sold', codes: ['ok']},
  {name: 'rejected: out of stock', color: 'none', codes: ['insufficient-stock']},
  {name: 'rejected: over the purchase limit', color: 'rule', codes: ['buyer-limit-exceeded', 'quantity-limit-exceeded']},
  {name: 'rejected: paused or outside the sale window', color: 'held', codes: ['sku-paused', 'sale-not-open']},
  {name: 'failed or timed out', color: 'bad', codes: ['outcome-unknown', 'shard-unavailable', 'stock-unreachable', 'memory-full', 'overloaded', 'deadline-exceeded', 'not-ready', 'client-gone', 'internal-error']},
  {name: 'rejected: other reasons', color: 'half', codes: null},
];

const answered = (answers, why) => Object.entries(answers).reduce((n, [code, some]) => n + (reasons.find((r) => r.codes?.includes(code) ?? true) === why ? some : 0), 0);

const levels = parts.slice(0, 3).map((p, i) => ({color: p.color, name: p.name, of: (r) => [r.committed, r.reserved, r.available][i]}));
// height is the room that a row needs in the chart. With pre-orders or a shortfall, its levels exceed the stock on hand.
const height = (r) => Math.max(r.on_hand, r.committed + r.reserved + r.available);
const flows = [{color: 'sold', name: 'sold', of: (r) => r.sold}, {color: 'none', name: 'rejected', of: (r) => refused(r)}];
const refused = (r) => Object.entries(r.answers).reduce((n, [code, some]) => n + (code === 'ok' ? 0 : some), 0);

const DAY = 86_400_000;
const KEPT = 60; // days of which the cluster knows the sales

// filled has a row for each step from the first request on: where nothing happened the stock is as it was.
function filled(h) {
  const step = h.step_seconds;
  const timed = (r) => ({...r, at: Date.parse(r.at) / 1000});
  const idle = (r, at) => ({...r, at, held: 0, sold: 0, freed: 0, returned: 0, answers: {}});
  const sales = h.data.map(timed);
  const stockChanges = (h.stock_changes ?? []).map(timed).filter((r) => r.at > sales[0].at);
  const rows = [];
  for (const r of [...sales, ...stockChanges].sort((a, b) => a.at - b.at)) {
    const previous = rows.at(-1);
    for (let t = previous?.at + step; t < r.at; t += step) rows.push(idle(previous, t));
    rows.push(r);
  }
  const last = rows.at(-1);
  if (rows.length === 1 || last !== sales.at(-1)) rows.push({...last, at: last.at + step}); // or its levels would have no area
  return rows;
}

// describeReconciliation returns the result of a stock reconciliation, with each figure that explains the stock on hand.
function describeReconciliation(/** @type {Record<string, any>} */ audit) {
  if (!audit.balanced) return `Reconciliation failed: ${audit.problems.join('; ')}`;
  const result = describeMissingUnits([audit]) || 'Every unit is accounted for, and nothing is oversold.';
  const figures = ['on_hand', 'committed', 'reserved', 'available'].map((field) => `${count(audit[field])} ${field === 'committed' ? 'sold but not shipped' : field.replace('_', ' ')}`);
  if (audit.safety_stock) figures.push(`${count(audit.safety_stock - splitShortfall([audit]).ofSafetyStock)} safety stock`);
  const backordered = audit.backordered ? ` Backordered: ${units(audit.backordered)}, reserved or sold but not in stock yet.` : '';
  return `${result} Current stock: ${figures.join(', ')}.${backordered}`;
}

// startOfLatestSale returns the SKU's start if an earlier sale had sold out by then, and otherwise the history's first request.
function startOfLatestSale(h, start) {
  const startMs = Date.parse(start);
  const endMs = Math.min(serverNow(), Date.parse(h.data.at(-1).at) + 1000 * h.step_seconds);
  return Date.parse(h.sold_out_at) < startMs && startMs < endMs ? start : h.data[0].at;
}

export function after(name) {
  const range = timeRange('Latest sale');
  const source = {seconds: [], notes: [], name};
  const [title, when, lead] = [el('h1', {}, el('a', {href: skuLink(name)}, name)), el('p.note'), el('p.lead', {role: 'status'}, 'Loading…')];
  const facts = el('dl.facts.card');
  const estimate = el('p.notice.estimate');
  const [funnel, lost] = [el('ul.funnel'), el('p.note')];
  const [reservedNow, availableNow] = [el('span', {}, '–'), el('span', {}, '–')];
  const proof = el('p');
  const list = notes();
  const curve = chart({height: 300, label: 'Stock levels over time', format: brief, layers: levels, source, top: () => Math.max(1, ...source.seconds.map(height))});
  const pace = chart({height: 170, label: 'Units sold and requests rejected over time', format: brief, layers: flows, source});
  const [left, right] = [legend(levels.map((l) => ({...l, show: (r) => count(l.of(r))}))), legend(flows.map((l) => ({...l, show: (r) => count(l.of(r))})))];
  const steps = el('h2');
  const stockLevels = el('section.figure', {}, el('h2', {}, 'Stock levels'), left.element, curve.element);
  const reconciliation = el('section', {}, el('h2', {}, 'Stock reconciliation'), proof);
  const sales = el('section.figure', {}, steps, right.element, pace.element);
  const there = el('div', {hidden: true}, estimate, facts, stockLevels,
    el('div.halves', {}, sales, el('section', {}, el('h2', {}, 'Reservation requests by outcome'), funnel, lost)),
    reconciliation, el('section.sku-changes', {}, el('h2', {}, 'Changes'), list.element));
  let shown;
  let long; // The history of all days is read at most once.
  let sku; // The SKU is read at most once, and only if it may be a bundle or has sold out.
  const incomplete = incompleteNotice();
  const readPath = pageReader();
  const read = (since, until) => readPath(skuPath(name, '/history'), {since, until}, LONG_TIMEOUT).catch((error) => {
    if (error.code !== 'sku-not-found') throw error;
    return {data: [], notFound: true}; // A deleted SKU is found only in a period in which it had requests.
  });
  const load = async () => {
    const asked = range.times();
    let h = await read(asked.since, asked.until);
    if (!h.data.length && range.isDefault) { // the last sale was before this day
      long ??= await read(new Date(serverNow() - KEPT * DAY).toISOString());
      const end = long.data.length && Date.parse(long.data.at(-1).at) + 1000 * long.step_seconds;
      if (end) h = await read(new Date(end - DAY).toISOString(), new Date(end).toISOString());
    }
    if (h.notFound && await findGroup(readPath, name)) {
      location.replace(groupReportLink(name, range.parameters));
      return;
    }
    if (h.notFound) {
      text(lead, 'This SKU does not exist, and has no reservation requests on record for this period.');
      return;
    }
    if (!h.deleted && (h.sold_out_at || !h.data.some((r) => r.held || r.sold))) sku ??= await readPath(skuPath(name));
    const showBundle = () => lead.replaceChildren(...bundleSummary(sku, (component) => link(component, range.parameters)));
    if (!h.data.length) {
      incomplete.update(h);
      text(when, describeRange(h));
      if (sku?.components) {
        showBundle();
        return;
      }
      text(lead, `No reservation requests ${isIncomplete(h) ? 'are on record for' : 'in'} this period.`);
      if (!asked.until) again = setTimeout(start, 5000);
      return;
    }
    const searched = h; // A gap outside the narrowed period may hide the start or the end of the sale.
    if (range.isDefault) { // the whole day has some empty hours: without them its steps are finer
      const end = Date.parse(h.data.at(-1).at) + 1000 * h.step_seconds;
      const until = new Date(end).toISOString();
      const latest = await read(startOfLatestSale(h, sku?.sale_starts_at), until);
      h = latest.data.length ? latest : await read(h.data[0].at, until);
    }
    shown = h;
    incomplete.update(combineCoverage([searched, h]));
    show(h);
    if (sku?.components) {
      showBundle();
      return;
    }
    if (h.deleted) {
      title.replaceChildren(name);
      lead.append(' This SKU has been deleted, so its stock levels are not shown.');
      return;
    }
    const stock = await readPath(skuPath(name, isTracked(h) ? '/audit' : ''));
    text(reservedNow, count(stock.reserved));
    text(availableNow, isTracked(h) ? count(stock.available) : NOT_TRACKED);
    if (!isTracked(h)) return;
    if (!h.sold_out_at) lead.append(` ${units(stock.available)} available now.`);
    text(proof, describeReconciliation(stock));
    proof.className = stock.balanced && !splitShortfall([stock]).ofBuyers ? '' : 'bad';
  };
  const show = (h) => {
    const sum = (of) => h.data.reduce((n, r) => n + of(r), 0);
    source.seconds = filled(h);
    source.notes = h.notes;
    const first = source.seconds[0];
    const last = source.seconds.at(-1);
    const answers = {};
    for (const r of h.data) for (const [code, n] of Object.entries(r.answers)) answers[code] = (answers[code] ?? 0) + n;
    there.hidden = false;
    for (const section of [stockLevels, reconciliation]) section.hidden = !isTracked(h) || Boolean(h.deleted || sku?.components);
    sales.hidden = Boolean(sku?.components);
    range.suggest(h);
    text(when, describeRange(h));
    const took = Date.parse(h.sold_out_at) - 1000 * first.at;
    // The history knows only the step in which the first request came.
    const tookText = h.step_seconds > 1 ? `about ${duration(took - took % (1000 * h.step_seconds))}` : duration(took);
    if (!isTracked(h)) text(lead, 'This SKU is not tracked, so it never sells out.');
    else text(lead, h.sold_out_at ? `Sold out at ${stamp(h.sold_out_at)}${took > (h.step_seconds > 1 ? 10_000 * h.step_seconds : 0) ? `, ${tookText} after the first reservation request` : ''}.` : `${units(sum((r) => r.sold))} sold in this period.`);
    const step = duration(1000 * h.step_seconds);
    const most = h.data.reduce((a, b) => (b.held > a.held ? b : a));
    const totals = {...h, missed_demand: sum(missedDemand)};
    const missed = [['Missed demand', describeMissedDemand([totals])]];
    if (estimatedDemand(totals) > 0) missed.push([ESTIMATE_NAME, describeEstimate([totals])]);
    text(estimate, explainEstimate(totals));
    estimate.hidden = !estimate.textContent;
    const rows = sku?.components ? missed : [['Units sold', count(sum((r) => r.sold))], ...missed,
      ['Reserved now', reservedNow], ['Released', count(sum((r) => r.freed))],
      ['Returned or canceled', count(sum((r) => r.returned ?? 0))], ['Available now', availableNow],
      [`Peak reserved per ${h.step_seconds === 1 ? 'second' : step}`, count(most.held)]];
    facts.replaceChildren(...rows.map(([k, v]) => el('div', {}, el('dt', {}, k), el('dd', {}, v))));
    text(steps, `Units sold and requests rejected per ${h.step_seconds === 1 ? 'second' : step}`);
    const all = Object.values(answers).reduce((a, b) => a + b, 0);
    const groups = reasons.map((r) => ({...r, n: answered(answers, r)}));
    keyed(funnel, [{name: 'total', color: 'ink', n: all}, ...groups.filter((g) => g.n)], (g) => g.name, (g) => {
      const bar = el(`i.${g.color}`);
      bar.style.width = `${all ? 100 * g.n / all : 0}%`;
      return {element: el('li', {}, el('span', {}, el('b', {}, count(g.n)), ` ${g.name}`), el('span.track', {}, bar))};
    });
    const down = [...new Set(h.notes.filter((n) => n.operation === 'node_down').map((n) => n.target.node))];
    text(lost, down.length ? `${joinWithAnd(down)} went down during this period. Request counts may be missing for the 10 seconds before a node went down.${h.gaps?.length ? '' : ' Unit counts are complete.'}` : '');
    curve.update(lead.textContent);
    pace.update(`${count(sum((r) => r.sold))} sold`);
    left.update(last, Date.parse(h.until) < serverNow() ? `at ${stamp(h.until)}` : '');
    right.update(h.data.reduce((a, r) => ({sold: a.sold + r.sold, answers: {no: a.answers.no + refused(r)}}), {sold: 0, answers: {no: 0}}), 'in total');
    list.update(h.notes.filter(concernsSales));
  };
  const save = exportButton(name, skuPath(name, '/history'), () => (shown ? {since: shown.since, until: shown.until, step: shown.step_seconds} : range.times()));
  const copy = el('button', {onclick: () => attempt(copy, async () => {
    history.replaceState(null, '', shown ? link(name, {since: shown.since, until: shown.until}) : location.hash);
    await navigator.clipboard.writeText(location.href);
    say('Link copied.');
  }, () => say('Copy the link from the address bar.'))}, 'Copy link');
  let again;
  const start = () => load().catch((e) => {
    text(lead, e.message);
    if (e.problem?.status >= 500 && lead.isConnected) again = setTimeout(start, 5000); // for example during an election
  });
  start();
  return {
    title: `Sale report for ${name}`, sku: name,
    element: el('div.after', {}, el('div.headline', {}, title, menu('More actions', el('button', {onclick: () => print()}, 'Print'), copy), save), el('div.period', {}, range.element, when), incomplete.element, lead, there),
    update() {}, close() { clearTimeout(again); curve.close(); pace.close(); },
  };
}

// link leads to the sale of a SKU in some time.
export const link = (sku, range = {}) => withParameters(`#/after/${encodeURIComponent(sku)}`, range);

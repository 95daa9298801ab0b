// The evening as a whole: each SKU that somebody has asked for, with what was sold and who got nothing. Live, and the morning after.
import {NOT_TRACKED, attempt, count, el, isTracked, keyed, soon, text, units} from './ui.js';
import {addressParameters, saveInAddress} from './address.js';
import {link} from './after.js';
import {exportButton} from './export.js';
import {incompleteNotice, isIncomplete} from './incomplete.js';
import {findGroup, groupSaleLink, matchesSearch} from './limit-group.js';
import {live} from './live.js';
import {ESTIMATE_NAME, describeEstimate, describeMissedDemand, estimatedDemand, missedDemand} from './missed-demand.js';
import {pageReader} from './page-reads.js';
import {loadSalesReport} from './sales-report.js';
import {sortableColumns} from './sorting.js';
import {describeRange, timeRange} from './time-range.js';

const SHOWN = 100; // rows, until more are asked for
const ESTIMATE_COLUMN = {name: ESTIMATE_NAME, key: 'estimated_missed_demand', of: estimatedDemand, describe: describeEstimate, sum: true};
const COLUMNS = [
  {name: 'SKU', key: 'sku', of: (s) => s.position ?? s.sku}, {name: 'Units sold', key: 'sold', of: (s) => s.sold, sum: true}, {name: 'Sold out at', key: 'sold_out_at', of: (s) => s.sold_out_at ?? null, time: true},
  {name: 'Missed demand', key: 'missed_demand', of: missedDemand, describe: describeMissedDemand, sum: true}, ESTIMATE_COLUMN, {name: 'Rejected: other', key: 'rejected', of: (s) => s.refused_other, sum: true},
  {name: 'Released', key: 'released', of: (s) => s.freed, sum: true}, {name: 'Available now', key: 'available', of: (s) => (isTracked(s) ? s.available ?? 0 : null), sum: true, stock: true},
  {name: 'Returned or canceled', key: 'returned', of: (s) => s.returned ?? 0, sum: true},
];

// cellText returns the text of a SKU's cell in a column.
function cellText(column, s) {
  if (column.describe) return column.describe([s]);
  if (column.time) return column.of(s) ? soon(column.of(s)) : '–';
  return column.stock && !isTracked(s) ? NOT_TRACKED : count(column.of(s));
}

const sum = (all, of) => all.reduce((n, s) => n + of(s), 0);

// inShort is the sentence of all SKUs together.
const inShort = (/** @type {object[]} */ all) => `${units(sum(all, (s) => s.sold))} sold, ${count(all.filter((s) => s.sold_out_at).length)} of ${units(all.length, 'SKU')} sold out. Missed demand: ${describeMissedDemand(all).toLowerCase()}.` +
  (all.some(estimatedDemand) ? ` ${ESTIMATE_NAME}: ${describeEstimate(all)}.` : '');

// matchingRows returns the rows of a report that a search finds. For a limit group, these are exactly its SKUs, with their
// position in the order of sizes.
function matchingRows(rows, search, group) {
  if (group) {
    const bySKU = new Map(rows.map((s) => [s.sku, s]));
    const unrequested = {sold: 0, freed: 0, refused_other: 0, missed_demand: 0};
    return group.data.map((s, position) => ({...(bySKU.get(s.sku) ?? {...s, ...unrequested}), position}));
  }
  return rows.filter((s) => matchesSearch(s, search));
}

export function totals() {
  const range = timeRange('Last 24 hours');
  const read = pageReader();
  let [all, most] = [[], SHOWN];
  let [report, typing] = [null, 0]; // the last complete report
  const search = el('input', {type: 'search', name: 'search', value: addressParameters().search ?? '', placeholder: 'SKU, name or limit group', ariaLabel: 'Search the report', oninput() {
    saveInAddress({search: search.value.trim()});
    clearTimeout(typing);
    typing = setTimeout(showMatches, 150, true);
  }});
  const [groupLink, groupSize] = [el('a'), el('span')];
  const ofGroup = el('p.note.report-group', {hidden: true}, 'Limit group ', groupLink, groupSize);
  let shownGroup = '';
  const save = exportButton('sales', 'v1/sales', () => ({...range.times(), limit_group: shownGroup}));
  const [lead, period] = [el('p.lead', {role: 'status'}, 'Loading…'), el('p.note')];
  const [rows, foot] = [el('tbody'), el('tr')];
  const sorting = sortableColumns(COLUMNS, COLUMNS[3], () => show(true));
  const more = el('button.no-print', {hidden: true, onclick() { most += SHOWN; show(true); }}, 'Show more');
  const table = el('table.totals', {}, el('thead', {}, el('tr', {}, ...sorting.headings), foot), rows);
  const card = el('div.card', {hidden: true}, el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Sales by SKU'}, table), more);
  const show = (sort) => {
    const place = new Map([...rows.kept?.keys() ?? []].map((sku) => [sku, [...rows.children].indexOf(rows.kept.get(sku).element)]));
    const order = (a, b) => sorting.compare(a, b) || estimatedDemand(b) - estimatedDemand(a) || b.sold - a.sold;
    all.sort(sort ? order : (a, b) => (place.get(a.sku) ?? most) - (place.get(b.sku) ?? most));
    keyed(rows, all.slice(0, most), (s) => s.sku, ({sku}) => {
      const [name, ...cells] = COLUMNS.map((_, i) => el(i ? 'td' : 'small.note'));
      return {element: el('tr', {}, el('td', {}, el('a', {href: link(sku, range.parameters)}, sku), name), ...cells), update(s) {
        text(name, s.name ?? '');
        for (const [i, c] of COLUMNS.slice(1).entries()) text(cells[i], cellText(c, s));
      }};
    });
    foot.replaceChildren(...COLUMNS.map((c, i) => el('td', {}, i ? (c.sum ? c.describe?.(all) ?? count(sum(all, c.of)) : '') : 'Total')));
    const hasEstimate = all.some(estimatedDemand);
    for (const row of table.rows) row.cells[COLUMNS.indexOf(ESTIMATE_COLUMN)].hidden = !hasEstimate;
    [card.hidden, more.hidden] = [!all.length, all.length <= most];
  };
  // showMatches shows the part of the report that the search finds.
  const showMatches = async (sort) => {
    const wanted = search.value.trim();
    if (!report) return;
    try {
      const group = await findGroup(read, wanted);
      if (wanted !== search.value.trim()) return;
      all = matchingRows(report.data, wanted, group);
      shownGroup = group?.name ?? '';
      ofGroup.hidden = !group;
      groupLink.href = groupSaleLink(wanted);
      text(groupLink, wanted);
      text(groupSize, group?.truncated ? `. Only ${count(group.size)} of its SKUs are included.` : '');
    } catch (error) {
      text(period, error.message);
      return;
    }
    const nothing = `No reservation requests ${wanted ? `for “${wanted}” ` : ''}${isIncomplete(report) ? 'are on record for' : 'in'} this period.`;
    text(lead, all.length ? inShort(all) : nothing);
    text(save, wanted && !shownGroup ? 'Export all' : 'Export');
    foot.hidden = false;
    show(sort);
  };
  const incomplete = incompleteNotice();
  const refresh = el('button.no-print', {hidden: true, onclick: () => attempt(refresh, reload)}, 'Refresh');
  const reload = loadSalesReport(range.times, {
    onProgress(loaded) {
      text(period, `Loading the report: ${units(loaded.length, 'SKU')} so far…`);
      if (report || all.length > 0 || loaded.length === 0 || search.value) return;
      all = loaded;
      foot.hidden = true;
      text(lead, `Showing only the first ${units(all.length, 'SKU')} by name. The totals and the full ranking are still loading.`);
      show(true);
    },
    onReport(loaded) {
      report = loaded;
      range.suggest(report);
      text(period, `${describeRange(report)}${report.isLive ? '' : '. A report of this size does not update automatically.'}`);
      refresh.hidden = report.isLive;
      incomplete.update(report);
      showMatches(!report.isLive || !rows.matches(':hover, :focus-within')); // Only a live report can be sorted at its next update.
    },
    onError(error) {
      text(period, error.message);
      if (card.hidden) text(lead, 'The report has not loaded yet.');
      refresh.hidden = false;
    },
  });
  return {
    title: 'Reports', sku: live.sku, update() {}, close() { clearTimeout(typing); },
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Reports'), search, refresh, el('button', {onclick: () => print()}, 'Print'), save), el('div.period', {}, range.element, period), incomplete.element, ofGroup, lead, card,
      el('p.note.aside', {}, 'By default, the SKUs with the most missed demand come first. Missed demand counts the cart lines and purchase tokens ' +
        'that were rejected for lack of stock. Visitors who stay in a waiting room or join a waitlist are not counted. ' +
        'If a SKU sold out in a draw with at least 10 reservations, a further column estimates the units that buyers with a later turn missed. ' +
        '“Rejected: other” counts requests. “Released” counts units that were reserved but not bought. “Returned or canceled” counts returns, exchanges and canceled paid orders, which do not reduce “Units sold”. ' +
        'Sales of bundles are counted under their components. SKUs without requests, sales or returns are listed only in the report of a limit group.')),
  };
}

// All SKUs, a page at a time: search and filters, several at once, new ones, and many from a file.
import {REFRESH, ask, attempt, availableText, count, el, field, isTracked, json, keyed, newKey, rate, skuLink, skuPath, soon, text, units, when} from './ui.js';
import {addressParameters, saveInAddress} from './address.js';
import {SALE_STATUS, badge, saleStatus, skuBadgeStatus} from './badges.js';
import {lastTurn, drawField} from './draw.js';
import {exportButton} from './export.js';
import {importer} from './import.js';
import {findGroup, groupNotice, matchesSearch} from './limit-group.js';
import {inSizeOrder} from './size-order.js';
import {live} from './live.js';
import {menu} from './menu.js';
import {withAllow} from './objections.js';
import {askOnObjection, checkChange, confirmCheck} from './opening.js';
import {LONG_TIMEOUT, pageReader, pauseAfter} from './page-reads.js';
import {POLICY_LABELS} from './policy-fields.js';
import {stopButton} from './sales.js';
import {skuSelection} from './selection.js';
import {hasRole} from './who.js';

const PAGE = 100; // rows, until more are asked for
const RECOUNT = 30_000; // milliseconds after which all pages are counted again
const PAUSE_PER_COUNT_TIME = 60; // A count that takes five seconds is repeated after five minutes.
const BUSY = 'busy'; // no filter of the API, but its list of what sells now
const FILTERS = {
  '': 'All SKUs', [BUSY]: 'Selling now', 'not_paused,not_opens,not_sold_out': 'Started, in stock, not paused', paused: 'Paused', sold_out: 'Sold out', low: 'Low stock', shortfall: 'Shortfall', opens: 'Scheduled', not_opens: 'Already started',
  ends: 'Has end time', not_ends: 'No end time', limited: 'Has purchase limit', not_limited: 'No purchase limit', not_tracked: 'Not tracked',
};
const COLUMNS = ['SKU', 'Available', 'Status', 'Starts', 'Ends', 'Limit', 'Units/s requested', 'Est. sell-out'];

export function skus() {
  const read = pageReader();
  const saved = addressParameters();
  let list = {rows: [], asked: null, total: null, counted: -Infinity, more: false}; // what is shown, and for which search and filter
  let [most, latest, nextRead, typing] = [PAGE, 0, 0, 0];
  let lastCountMs = 0;

  const anew = () => { most = PAGE; chosen.dropAllResults(); saveInAddress({search: search.value.trim(), filter: filter.value}); latest++; text(found, 'Searching…'); choice(); clearTimeout(typing); typing = setTimeout(refresh, 150); };
  const search = el('input', {type: 'search', name: 'search', value: saved.search ?? '', placeholder: 'Search by SKU, name or limit group', ariaLabel: 'Search SKUs', maxLength: 128, oninput() { if (filter.value === BUSY) filter.value = ''; anew(); }});
  const filter = el('select', {name: 'filter', ariaLabel: 'Filter SKUs', onchange() { if (filter.value === BUSY) search.value = ''; anew(); }}, ...Object.entries(FILTERS).map(([value, name]) => el('option', {value, selected: value === saved.filter}, name)));
  const selection = () => Object.fromEntries(Object.entries(filter.value === BUSY ? {top: 'rate'} : {search: search.value.trim(), filter: filter.value}).filter(([, v]) => v));
  const found = el('p.note', {role: 'status'}, 'Loading…');
  const group = groupNotice();
  const rows = el('tbody');
  const every = el('input', {type: 'checkbox', ariaLabel: 'Select all SKUs shown', onchange() { if (!every.checked) chosen.dropAllResults(); chosen.set(list.rows, every.checked); }});
  const table = el('table.names.plans', {hidden: true}, el('thead', {}, el('tr', {}, el('td', {}, every), ...COLUMNS.map((t) => el('th', {scope: 'col'}, t)))), rows);
  const more = el('button', {hidden: true, onclick() { most += PAGE; refresh(); }}, 'Show more');
  const chosen = skuSelection(() => choice(), every);

  // choice shows what is chosen.
  const choice = () => {
    keyed(rows, list.rows, (s) => s.sku, (s) => row(s.sku, chosen));
    every.checked = list.rows.length > 0 && list.rows.every((s) => chosen.has(s.sku));
    every.indeterminate = !every.checked && list.rows.some((s) => chosen.has(s.sku));
    const hasMore = list.more && list.total && !list.hasGroupRows && JSON.stringify(selection()) === JSON.stringify(list.asked);
    chosen.update(list.rows, hasMore ? {query: list.asked, total: list.total} : null);
  };
  const show = () => {
    choice();
    group.update(list.group);
    text(save, exportsAll() ? 'Export all' : 'Export');
    [table.hidden, more.hidden] = [!list.rows.length, !list.more];
    const none = list.asked.top ? 'No SKUs are selling right now.' : Object.keys(list.asked).length ? 'No SKUs found.' : 'No SKUs yet. Create a SKU or import a file.';
    const of = list.more ? `Showing ${count(list.rows.length)}${list.hasGroupRows ? ' SKUs.' : list.total === null ? ' SKUs. Counting the rest…' : ` of ${units(list.total, 'SKU')}.`}` : `${units(list.rows.length, 'SKU')}.`;
    text(found, list.rows.length ? of + (list.asked.top ? ' Sorted by estimated sell-out time.' : '') : none);
  };
  const refresh = async () => {
    const [turn, asked] = [++latest, selection()];
    const startedAt = performance.now();
    let pause = REFRESH;
    nextRead = Infinity; // the next look waits for this one
    try {
      const page = await pagesWithGroup(read, asked, most);
      pause = pauseAfter(startedAt, REFRESH * Math.ceil(most / 1000));
      if (turn !== latest) return; // an earlier answer must not replace a later one
      const same = JSON.stringify(asked) === JSON.stringify(list.asked);
      if (asked.top) page.rows = byEnd(page.rows, same && rows.matches(':hover, :focus-within') && list.rows);
      list = {...(same ? list : {total: null, counted: -Infinity}), ...page, asked};
      show();
      const slowCountPause = every.checked ? 0 : PAUSE_PER_COUNT_TIME * lastCountMs; // "Select all" needs a recent total.
      if (!list.more || list.hasGroupRows || performance.now() - list.counted < Math.max(RECOUNT, slowCountPause)) return;
      const countStartedAt = performance.now();
      const {total} = await read('v1/skus', {...asked, limit: 1, with: 'total'}, LONG_TIMEOUT);
      lastCountMs = performance.now() - countStartedAt;
      if (turn === latest) { list = {...list, total, counted: performance.now()}; show(); }
    } catch (e) {
      pause = pauseAfter(startedAt, REFRESH);
      if (turn !== latest) return;
      if (JSON.stringify(asked) !== JSON.stringify(list.asked)) { // The rows belong to another search.
        list = {rows: [], asked, total: null, counted: -Infinity, more: false};
        show();
      }
      text(found, e.message);
    } finally { if (turn === latest) nextRead = performance.now() + pause; }
  };
  const changed = (event) => {
    if (event?.detail?.rejected) { chosen.selectRejected(event.detail.rejected); event.preventDefault(); }
    else if (event?.detail) chosen.dropRejected();
    list.counted = -Infinity;
    refresh();
  };
  addEventListener('changed', changed);

  const file = el('input', {type: 'file', accept: '.csv,.tsv,.txt,.xlsx,.json,.ndjson,.jsonl', hidden: true, onchange: () => { if (file.files[0]) take(file.files[0]); file.value = ''; }});
  const choose = el('button.as-staff', {onclick: () => file.click()}, 'Import');
  const imported = importer(changed);
  addEventListener('undone', imported.undone);
  const take = (given) => attempt(choose, () => imported.plan(given));
  const exportsAll = () => filter.value === BUSY || list.hasGroupRows; // An export cannot select these lists.
  const save = exportButton('skus', 'v1/skus', () => (exportsAll() ? {} : selection()));
  const element = el('div.droppable', {
    ondragover(event) { event.preventDefault(); element.classList.toggle('over', hasRole('staff')); },
    ondragleave(event) { if (event.target === element) element.classList.remove('over'); },
    ondrop(event) { event.preventDefault(); element.classList.remove('over'); if (event.dataTransfer.files[0] && hasRole('staff')) take(event.dataTransfer.files[0]); },
  }, el('div.headline', {}, el('h1', {}, 'SKUs'), stopButton(), menu('Download', save, el('a.as-staff', {href: 'console/template.xlsx', download: 'skus.xlsx'}, 'Download template')), choose, el('button.main.as-staff', {onclick: create}, 'Create SKU'), file),
  imported.element, el('div.selectable', {}, chosen.element, el('div.card', {}, el('div.finder', {}, search, filter, found), group.element, el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'All SKUs'}, table), more)),
  el('p.note.aside.as-staff', {}, 'To import SKUs, drop a CSV, Excel or JSON file on this page. You see a preview before anything changes.'));
  refresh();
  return {
    title: 'SKUs', sku: live.sku, element, close() { latest++; clearTimeout(typing); removeEventListener('changed', changed); removeEventListener('undone', imported.undone); },
    update(m) { if (!m.uncounted && performance.now() > nextRead) refresh(); },
  };
}

// confirmSpelling asks before a SKU is created beside one with almost the same name. The server compares names only for an
// import, because that reads all SKUs.
async function confirmSpelling(sku) {
  const headers = {...LONG_TIMEOUT, 'Content-Type': 'application/x-ndjson'};
  const {reasons} = await json('POST', 'v1/skus/import?dry_run=1', {headers, body: `${JSON.stringify({sku, on_hand: 0})}\n`});
  const nearMatches = reasons.filter(({code}) => code === 'similar-sku');
  await confirmCheck({objections: nearMatches});
}

// create asks for a new SKU.
function create() {
  const hint = 'A negative number is a shortfall, which restocks cover first. An inventory count erases it.';
  const stock = field('Units on hand', {name: 'on_hand', type: 'number', min: -1e9, max: 1e9, required: true}, hint);
  const untrackedBox = el('input', {name: 'untracked', type: 'checkbox', onchange() {
    stock.hidden = untrackedBox.checked;
    stock.querySelector('input').disabled = untrackedBox.checked;
  }});
  const tracking = el('label.option', {}, untrackedBox, ' Don’t track stock',
    el('small.note', {}, 'The SKU never sells out, like postage or a download. This can’t be changed later.'));
  const limit = field(POLICY_LABELS.max_per_buyer, {name: 'most', type: 'number', min: 1}, 'With a limit, every reservation needs a buyer ID.');
  const keys = new Map(); // Sending the same values again is a retry.
  ask({
    title: 'Create SKU', send: 'Create', fields: [
      field('SKU', {name: 'sku', required: true, maxLength: 128}), field('Product name', {name: 'name', maxLength: 200}), tracking, stock,
      limit, field(POLICY_LABELS.sale_starts_at, {name: 'opens', type: 'datetime-local'}, 'Leave empty to put the SKU on sale immediately.'),
      drawField(),
    ],
    async done({sku: typedSKU, name: typedName, untracked, on_hand, most, opens, draw_seconds}) {
      const [sku, name] = [typedSKU.trim(), typedName.trim()];
      if (!sku) throw new Error('Enter a SKU.');
      const body = untracked ? {tracked: false} : {on_hand: Number(on_hand)};
      if (name) body.metadata = {name};
      if (most) body.max_per_buyer = Number(most);
      if (opens) {
        body.sale_starts_at = new Date(opens).toISOString();
        await confirmCheck(await checkChange({skus: [sku], rules: {sale_starts_at: body.sale_starts_at}}));
      }
      if (draw_seconds) body.draw_seconds = Number(draw_seconds);
      await confirmSpelling(sku);
      const creation = JSON.stringify([sku, body]);
      if (!keys.has(creation)) keys.set(creation, newKey());
      const headers = {'If-None-Match': '*', 'Idempotency-Key': keys.get(creation)};
      await askOnObjection((allow) => json('PUT', withAllow(skuPath(sku), allow), {headers, body})).catch((error) => {
        if (error.problem?.status < 500) keys.delete(creation); // The cluster would replay the rejection.
        throw error;
      });
      location.hash = skuLink(sku);
    },
  });
}

// pages reads so many SKUs of a selection, and whether there are more.
async function pages(read, asked, most) {
  const rows = [];
  let cursor = '';
  while (cursor !== null && rows.length < most) {
    const page = await read('v1/skus', {...asked, limit: Math.min(most - rows.length, 1000), with: 'available', cursor});
    rows.push(...page.data);
    cursor = page.next_cursor;
  }
  return {rows, more: cursor !== null};
}

// pagesWithGroup is like pages, but starts with the SKUs of the limit group that the search names. The API's search does not
// know groups, so its total and "Select all" are wrong for a list with hasGroupRows.
async function pagesWithGroup(read, asked, most) {
  const [page, group] = await Promise.all([pages(read, asked, most), findGroup(read, asked.search, asked.filter)]);
  const rows = [...new Map([...group?.data ?? [], ...page.rows].map((s) => [s.sku, s])).values()];
  return {rows: inSizeOrder(rows), more: page.more, group, hasGroupRows: Boolean(group?.data.some((s) => !matchesSearch(s, asked.search)))};
}

// demandOf returns the server's rate and forecast for a SKU. The server has them only for the busiest SKUs.
const demandOf = (/** @type {string} */ sku) => live.moment?.busy.find((b) => b.sku === sku);

// sellOutTime returns the forecast for a SKU that is on sale. The server keeps a forecast for some seconds after a pause.
const sellOutTime = (s) => (saleStatus(s) === SALE_STATUS.onSale ? demandOf(s.sku)?.gone_at : undefined);

// byEnd sorts what runs out next to the top. While somebody is at the rows that are shown, these keep their places.
function byEnd(rows, shown) {
  const end = (s) => Date.parse(sellOutTime(s)) || Number.MAX_VALUE;
  return shown ? shown.map((s) => rows.find((r) => r.sku === s.sku) ?? s) : rows.sort((a, b) => end(a) - end(b));
}

// describeStock returns the words below a row's available units.
function describeStock(sku) {
  if (sku.bundle) return 'Bundle';
  if (!isTracked(sku)) return '';
  return `${sku.backorder_limit ? 'Pre-order, ' : ''}${count(sku.on_hand)} on hand`;
}

// row is a line of the table.
function row(sku, chosen) {
  let now;
  const box = el('input', {type: 'checkbox', ariaLabel: `Select ${sku}`, onchange: () => chosen.set([now], box.checked)});
  const [name, sale, of] = [el('small.note'), el('b'), el('small.note')];
  const [status, reason] = [badge(), el('small.bad')];
  const [opens, draw] = [el('span'), el('small.note')];
  const [ends, limit, pace, gone] = COLUMNS.slice(4).map(() => el('td'));
  return {element: el('tr', {}, el('td', {}, box), el('td', {}, el('a', {href: skuLink(sku)}, sku), name, reason), el('td', {}, sale, of), el('td', {}, status.element), el('td', {}, opens, draw), ends, limit, pace, gone), update(s) {
    box.checked = chosen.has(sku);
    text(reason, chosen.reasonFor(sku));
    if (s === now) return;
    now = s;
    text(name, s.name ?? '');
    text(sale, availableText(s));
    text(of, describeStock(s));
    status.update(skuBadgeStatus(s));
    for (const [cell, at] of [[opens, s.sale_starts_at], [ends, s.sale_ends_at]]) {
      text(cell, at ? soon(at) : '–');
      cell.title = at ? when(at) : '';
    }
    text(draw, s.draw_seconds ? `Draw until ${soon(lastTurn(s))}` : '');
    text(limit, [s.max_per_buyer && `${count(s.max_per_buyer)} per buyer${s.limit_group ? ` across ${s.limit_group}` : ''}`, s.max_per_reservation && `${count(s.max_per_reservation)} per reservation`].filter(Boolean).join(', ') || '–');
    const demand = demandOf(sku);
    text(pace, demand?.rate ? rate(demand.rate) : '–');
    text(gone, sellOutTime(s) ? soon(sellOutTime(s)) : '–');
  }};
}

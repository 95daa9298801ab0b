// All SKUs: what runs out next, search, several at once, new ones, and many from a file.
import {REFRESH, ask, attempt, clock, count, download, el, field, json, keyed, newKey, rate, request, skuLink, skuPath, text, units} from './ui.js';
import {buttons, pause, shipped} from './actions.js';
import {importer} from './import.js';
import {live} from './live.js';
import {onWall} from './wall.js';

const PAGE = 1000; // SKUs that are read at once
const MOST = 5000; // and in all: of a larger catalogue the search asks for those that begin like that
const SHOWN = 300; // rows, until more are asked for
const SETTLE = 9000; // milliseconds for which rows keep their places
const PACE = 300_000; // milliseconds over which the pace is measured

export function skus() {
  const known = new Map(); // by name: {sku, seen: [[when, units for sale]], pace, gone}
  const chosen = new Set(); // names
  let [all, order, shown, sorted, read, most] = [[], [], [], 0, 0, SHOWN]; // order has names, shown SKUs

  let latest = 0;
  let large = false; // there are more than are read
  let searched = ''; // what the names that were read begin with
  let hadPace = false; // the second look gives the first order that means something

  const search = el('input', {type: 'search', name: 'search', placeholder: 'Name, paused, sold out …', ariaLabel: 'Search SKUs', maxLength: 128, oninput() { sorted = 0; most = SHOWN; show(); if (large) refresh(); }});
  const found = el('p.note', {role: 'status'}, 'Loading …');
  const rows = el('tbody');
  const every = el('input', {type: 'checkbox', ariaLabel: 'Choose all that are shown', onchange() { for (const s of shown) if (every.checked) chosen.add(s.sku); else chosen.delete(s.sku); show(); }});
  const table = el('table.names', {hidden: true}, el('thead', {}, el('tr', {}, el('td', {}, every), ...['SKU', 'Left', 'For sale', 'A minute', 'Gone at'].map((t) => el('th', {scope: 'col'}, t)))), rows);
  const more = el('button', {hidden: true, onclick() { most += SHOWN; show(); }}, 'Show more');
  const picked = () => all.filter((s) => chosen.has(s.sku));
  const act = buttons(picked, () => refresh());
  const many = el('b');
  const bar = el('div.chosen', {hidden: true}, many, act.element, el('button', {onclick: () => shipped(picked(), refresh)}, 'Shipped'), el('button', {onclick() { location.hash = onWall([...chosen]); }}, 'To the wall'), el('button', {onclick() { chosen.clear(); show(); }}, 'Choose none'));

  const refresh = async () => {
    read = Date.now();
    try {
      const prefix = large ? search.value.trim() : '';
      const turn = ++latest;
      const next = await list(MOST, prefix);
      if (turn !== latest) return; // an earlier answer must not replace a later one
      all = next;
      if (prefix !== searched) [searched, sorted] = [prefix, 0];
      if (!prefix) large = all.length >= MOST;
      for (const s of all) measure(known, s);
      show();
    } catch (e) { text(found, e.message); }
    read = Date.now();
  };
  const show = () => {
    const words = search.value.toLowerCase().split(/\s+/);
    const some = all.filter((s) => { const said = `${s.sku} ${state(s)}`.toLowerCase(); return words.every((w) => said.includes(w)); });
    const paced = all.some((s) => known.get(s.sku).pace !== null);
    if ((Date.now() - sorted > SETTLE || paced !== hadPace) && !rows.matches(':hover')) {
      hadPace = paced;
      order = some.sort((a, b) => soon(known.get(a.sku).gone, known.get(b.sku).gone) || soon(a.available, b.available) || a.sku.localeCompare(b.sku)).map((s) => s.sku);
      sorted = Date.now();
    }
    const now = new Map(some.map((s) => [s.sku, s]));
    const places = order.map((name) => now.get(name)).filter(Boolean);
    keyed(rows, places.slice(0, most), (s) => s.sku, (s) => row(s, known, chosen, () => show()));
    shown = places;
    more.hidden = places.length <= most;
    table.hidden = !places.length;
    const cut = all.length >= MOST;
    text(found, large && search.value.trim() !== searched ? 'Searching …' : places.length ? summary(places, cut) : all.length || searched ? 'No SKU is called like that.' : 'There are no SKUs yet. Make one, or drop a file here.');
    bar.hidden = !chosen.size;
    text(many, `${units(chosen.size, 'SKU')} chosen`);
    every.checked = places.length > 0 && places.every((s) => chosen.has(s.sku));
    act.update();
  };

  const stop = el('button', {onclick: () => ask({
    title: 'Stop all sales?', text: `Nobody can reserve any ${large ? 'SKU' : `of ${units(all.length, 'SKU')}`} until you resume them. What buyers hold they can still pay.`, send: 'Stop all sales',
    done: async () => { await pause(await list(Infinity)); refresh(); }, // also what the table does not have
  })}, 'Stop all sales');
  const make = el('button', {onclick: () => ask({
    title: 'New SKU', send: 'Create it', fields: [field('Name', {name: 'sku', required: true, maxLength: 128}), field('Units', {name: 'on_hand', type: 'number', min: 0, max: 1e9, required: true})],
    done: async ({sku, on_hand}) => {
      await json('PUT', skuPath(sku), {headers: {'If-None-Match': '*', 'Idempotency-Key': newKey()}, body: {on_hand: Number(on_hand)}});
      location.hash = skuLink(sku);
    },
  })}, 'New SKU');
  const file = el('input', {type: 'file', accept: '.csv,.tsv,.txt,.xlsx,.json,.ndjson,.jsonl', hidden: true, onchange: () => { take(file.files[0]); file.value = ''; }});
  const choose = el('button', {onclick: () => file.click()}, 'Import a file');
  const imported = importer(() => { sorted = 0; refresh(); });
  const take = (given) => attempt(choose, () => imported.plan(given));
  const save = el('button', {onclick: () => attempt(save, async () => download('skus.csv', await (await request('GET', 'v1/skus', {headers: {Accept: 'text/csv'}})).blob()))}, 'Export');
  const element = el('div.droppable', {
    ondragover(event) { event.preventDefault(); element.classList.add('over'); },
    ondragleave(event) { if (event.target === element) element.classList.remove('over'); },
    ondrop(event) { event.preventDefault(); element.classList.remove('over'); if (event.dataTransfer.files[0]) take(event.dataTransfer.files[0]); },
  }, el('div.headline', {}, el('h1', {}, 'SKUs'), search, make, choose, save, stop, file), imported.element, bar, found,
  el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'All SKUs'}, table), more,
  el('p.note.aside', {}, 'Drop the stock export of a shop, a spreadsheet or JSON anywhere on this page: first you see what it would do. ', el('a', {href: 'console/template.xlsx', download: 'skus.xlsx'}, 'A template for Excel')));
  refresh();
  return {title: 'SKUs', sku: live.sku, element, update(m) {
    if (!m.uncounted && Date.now() - read > REFRESH * Math.ceil(all.length / PAGE || 1)) refresh();
  }};
}

// summary says what the table has. If it is cut, there are more SKUs than were read.
function summary(places, cut) {
  const selling = places.filter((s) => s.available && !s.paused).length;
  const those = `${cut ? 'The first ' : ''}${units(places.length, 'SKU')}, ${count(selling)} on sale. What runs out next is on top.`;
  return cut ? `${those} Search finds the others by how they begin.` : those;
}

// list reads at most so many SKUs, those that begin with prefix.
async function list(most, prefix = '') {
  const all = [];
  for (let cursor = ''; cursor != null && all.length < most;) {
    const page = await json('GET', `v1/skus?${new URLSearchParams({limit: PAGE, with: 'available', ...(cursor && {cursor}), ...(prefix && {prefix})})}`);
    all.push(...page.data);
    cursor = page.next_cursor;
  }
  return all;
}

// measure notes how many units there are, and from that when the last one goes.
function measure(known, s) {
  const k = known.get(s.sku) ?? {seen: []};
  const now = Date.now();
  k.seen.push([now, s.available ?? 0]);
  while (k.seen[0][0] < now - PACE) k.seen.shift();
  const went = k.seen.reduce((n, [, left], i) => n + Math.max(0, i && k.seen[i - 1][1] - left), 0); // what came in is no pace
  k.pace = k.seen.length > 1 ? 60_000 * went / (now - k.seen[0][0]) : null;
  k.gone = k.pace && s.available && !s.paused ? now + 60_000 * s.available / k.pace : null;
  known.set(s.sku, k);
}

// state is what keeps a SKU from being sold.
const state = (s) => (s.paused ? 'paused' : s.available ? '' : 'sold out');

// soon compares numbers, the lowest first. What there is none of comes last.
const soon = (a, b) => (a || Number.MAX_VALUE) - (b || Number.MAX_VALUE);

// row is a line of the table.
function row({sku}, known, chosen, changed) {
  const box = el('input', {type: 'checkbox', ariaLabel: `Choose ${sku}`, onchange() { if (box.checked) chosen.add(sku); else chosen.delete(sku); changed(); }});
  const left = el('i.left');
  const [sale, of, pace, gone] = [el('b'), el('span'), el('td'), el('td')];
  return {element: el('tr', {}, el('td', {}, box), el('td', {}, el('a', {href: skuLink(sku)}, sku)), el('td', {}, el('div.stock.thin', {'aria-hidden': 'true'}, left)), el('td', {}, sale, of), pace, gone), update(s) {
    const k = known.get(sku);
    box.checked = chosen.has(sku);
    left.style.flexGrow = s.on_hand ? (s.available ?? 0) / s.on_hand : 0;
    text(sale, count(s.available ?? 0));
    text(of, ` of ${count(s.on_hand)}`);
    text(pace, k.pace ? rate(k.pace) : '–');
    text(gone, state(s) || (k.gone && k.gone < Date.now() + 86_400_000 ? clock(k.gone).slice(0, 5) : '–'));
  }};
}

// A file with many SKUs: the first look at what it would do, and then doing it.
import {attempt, count, el, field, request, say, text, units, when} from './ui.js';
import {reading} from './reading.js';
import {rulesInWords} from './rules.js';

// importer shows the plan of an import, and does it. done is called after a change.
export function importer(/** @type {() => void} */ done) {
  const head = el('h2', {ariaLive: 'polite'});
  const found = el('div');
  const read = reading(() => look());
  const box = (name, words) => el('label', {}, el('input', {name, type: 'checkbox'}), ` ${words}`);
  const numbers = el('select', {name: 'numbers'}, ...[['', 'What new SKUs begin with'], ['count', 'A count of what is in the house'], ['delivery', 'A delivery: they are added']].map(([value, t]) => el('option', {value}, t)));
  const [reference, counted, booked, policy] = [
    field('Reference of the delivery', {name: 'delivery', maxLength: 255}, 'The same one is never added twice.'), field('Counted at', {name: 'counted_at', type: 'datetime-local'}, 'An export needs no time.'),
    box('booked', 'Nothing came in or left since it was counted'), box('policy', 'Change the rules and names of SKUs that exist'),
  ];
  const fate = el('b');
  const opening = el('span.opening', {}, box('paused', 'Paused'), el('label', {}, 'Opens at ', el('input', {name: 'opens_at', type: 'datetime-local'})));
  const go = el('button.main', {type: 'button', onclick: () => attempt(go, () => act())});
  const close = el('button', {type: 'button', onclick: () => { element.hidden = true; }}, 'Close');
  const meaning = el('div.parts', {}, el('label.field', {}, el('span', {}, 'The numbers are'), numbers), reference, counted, el('span.choices', {}, booked, policy));
  const form = el('form', {onchange: () => look(), onsubmit: (event) => event.preventDefault()}, meaning, el('p.fate', {}, fate), el('p.actions', {}, go, opening, close));
  const element = el('section.result', {hidden: true}, head, found, read.element, form);
  let [file, plan, latest] = [null, null, 0];

  const send = async (more) => {
    const f = Object.fromEntries(new FormData(form));
    const moment = (value) => value && new Date(value).toISOString();
    const counts = f.numbers === 'count';
    const query = Object.entries({
      ...read.parameters(), ...more, existing: [f.policy && 'policy', counts && 'count'].filter(Boolean).join(','), booked: counts && f.booked && 'now', counted_at: counts && moment(f.counted_at),
      delivery: f.numbers === 'delivery' && f.delivery.trim(), paused: f.paused && 1, opens_at: moment(f.opens_at),
    }).filter(([, value]) => value);
    return (await request('POST', `v1/skus/import?${new URLSearchParams(query)}`, {headers: {'Content-Type': 'application/octet-stream'}, body: file})).json();
  };
  const look = async () => {
    const turn = ++latest;
    [element.hidden, go.hidden, meaning.hidden, reference.hidden] = [false, true, false, numbers.value !== 'delivery'];
    counted.hidden = booked.hidden = numbers.value !== 'count';
    text(head, `Reading ${file.name} …`);
    let error;
    const s = await send({dry_run: 1}).catch((e) => { error = e; });
    if (turn !== latest) return; // something else was chosen meanwhile
    if (read.recall(s?.reading ?? error.problem?.reading)) { await look(); return; }
    plan = s;
    read.show(s?.reading ?? error.problem?.reading, !s || s.reasons.some((r) => r.detail.includes('choose with')));
    found.replaceChildren(...(s ? goods(s) : [el('p.wrong.bad', {}, inWords(error.message.replace(/^(?=[a-z])/, 'It ')))]));
    const lacks = !reference.hidden && !form.elements.delivery.value.trim();
    text(fate, lacks ? 'The delivery needs its reference.' : s ? fateOf(s) : '');
    fate.className = s?.on_sale || lacks ? 'bad' : '';
    opening.hidden = !s?.created && !form.elements.paused.checked && !form.elements.opens_at.value;
    go.hidden = !(s?.created + s?.changed) || lacks;
    if (s) text(go, `Import ${units(s.created + s.changed, 'SKU')}`);
    text(head, s ? `${file.name}: ${outcome(s, ['to create', 'to change', 'as they are', 'left out', 'refused'])}` : `${file.name} can’t be imported like this`);
  };
  const act = async () => {
    if (!form.reportValidity()) return; // such as half a time
    let s;
    try { s = await send({plan: plan.plan}); } catch (error) {
      if (error.code !== 'precondition-failed') throw error;
      form.elements.booked.checked = false; // something came in or left, or may have
      await look();
      throw new Error(`Nothing was imported: ${inWords(error.message)} Look at it again.`);
    }
    read.keep();
    found.replaceChildren(...goods(s));
    text(fate, fateOf(s));
    go.hidden = opening.hidden = meaning.hidden = true;
    text(head, outcome(s, ['created', 'changed', 'as they were', 'left out', 'refused']));
    say(`${head.textContent}.`);
    done();
  };
  return {element, plan(/** @type {File} */ chosen) {
    file = chosen;
    form.reset();
    read.reset();
    return look();
  }};
}

// goods shows some new SKUs, the largest changes, and what is left out.
function goods(s) {
  const rest = s.changed - s.changes.length;
  const rows = [
    ...s.new.map((n) => [n.sku, n.name ?? '', count(n.units), rulesInWords(n.rules), s.created > s.new.length ? `new, among the ${n.why}` : 'new']),
    ...s.changes.map((c) => [c.sku, '', c.before === c.after ? count(c.after) : `${count(c.before)} → ${count(c.after)}`, rulesInWords(c.rules), 'changed']),
  ];
  const notes = [
    s.created > s.new.length && `These are ${count(s.new.length)} of ${units(s.created, 'new SKU')}, which have ${units(s.units)}.`, rest > 0 && `${units(rest, 'more SKU')} change less.`,
    s.ignored_columns.length && `These columns mean nothing here: ${s.ignored_columns.join(', ')}.`, s.ignored_sheets.length && `These sheets are not read: ${s.ignored_sheets.join(', ')}.`,
    s.similar_skus.length && `These SKUs differ only by case: ${s.similar_skus.join(', ')}.`,
  ].filter(Boolean);
  return [
    rows.length && el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Goods of the file'}, el('table.goods', {},
      el('thead', {}, el('tr', {}, ...['SKU', 'Name', 'Units', 'Rules', 'What'].map((t) => el('th', {scope: 'col'}, t)))), el('tbody', {}, ...rows.map((r) => el('tr', {}, ...r.map((cell) => el('td', {}, cell))))))),
    s.reasons.length && el('ul.wrong', {}, ...s.reasons.map((r) => el('li', {}, `${r.count === 1 ? 'Line' : 'Lines'} ${r.lines}${r.outcome === 'skipped' ? ', left out' : ''}: ${inWords(r.detail)}`))),
    notes.length && el('p.note', {}, notes.join(' ')),
  ].filter(Boolean);
}

// fateOf says when the new SKUs are sold.
function fateOf(s) {
  const [later, is] = [s.created - s.on_sale - s.paused, s.dry_run ? 'will be' : s.created === 1 ? 'is' : 'are'];
  const opens = later && (s.first_opening === s.last_opening ? when(s.first_opening) : `from ${when(s.first_opening)} to ${when(s.last_opening)}`);
  return [s.on_sale && `${units(s.on_sale, 'SKU')} ${is} on sale at once.`, s.paused && `${units(s.paused, 'SKU')} ${is} paused.`, later && `${units(later, 'SKU')} will open ${opens}.`].filter(Boolean).join(' ');
}

// outcome says how many SKUs there are of each kind.
function outcome(s, words) {
  const parts = [s.created, s.changed, s.same, s.skipped, s.refused].map((n, i) => [n, words[i]]).filter(([n]) => n);
  return parts.length ? parts.map(([n, what], i) => `${i ? count(n) : units(n, 'SKU')} ${what}`).join(', ') : 'nothing to import';
}

// inWords replaces the parameters that a problem names by what can be chosen here.
function inWords(detail) {
  return detail
    .replace(/several columns that may be on_hand/, 'several columns that may have the stock')
    .replace(/if it is a count, choose with columns=.*?(?=\. |\.?$)/g, 'if it is a count, say below that it has the units in the house')
    .replace(/choose with .*?(?=\. |\.?$)/g, 'choose below')
    .replace(/Import with existing=.*$/, 'To change it, choose below what to take from the file.')
    .replace(/: make a new one with dry_run=1/, '')
    .replace(/say so with \/v1\/skus\/.*$/, 'choose the SKUs in the table, press “Shipped”, and write the counts into a new export.');
}

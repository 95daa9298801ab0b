// Who has changed what: as sentences, as a list, and as marks in charts.
import {ask, attempt, count, csv, duration, el, json, keyed, sheetTime, skuLink, stamp, text, units} from './ui.js';
import {undo} from './actions.js';
import {live} from './live.js';
import {rulesInWords} from './rules.js';

const done = {
  node_down: (n) => [`Node ${n.target.node} down`, true], node_up: (n) => [`Node ${n.target.node} up`],
  pause: () => ['Paused'], resume: () => ['Resumed'],
  restock: (n) => [`Restocked ${units(n.detail?.quantity ?? 0)}`],
  adjust: (n) => [`Adjusted stock by ${count(n.detail?.delta ?? 0)}${shortfallNote(n.detail)}`], count: (n) => [`Counted ${units(n.detail?.counted ?? 0)}`],
  move: (n) => [`Moved ${units(n.detail?.quantity ?? 0)} to ${n.detail?.to_sku}`],
  put_sku: (n) => [n.before ? `Updated policy (${changes(n)})` : 'Created'], patch_sku: (n) => [`Updated policy (${changes(n)})`], release: () => ['Released a reservation'],
  reset_buyer: () => ['Reset a buyer’s limit'], ship_sku: () => ['Marked as shipped'], import_skus: (n) => [`Imported ${units((n.detail?.created ?? 0) + (n.detail?.changed ?? 0), 'SKU')}${n.detail?.delivery ? ` (restock ${n.detail.delivery})` : ''}`], counts_batch: (n) => [`Counted ${units(n.detail?.counts ?? 0, 'SKU')}`],
  change_skus: (n) => [many(n)], undo_change: (n) => [`Undo: ${many(n)}`],
  stop_sales: (n) => [n.detail ? many(n) : 'Stopped all sales', true], resume_sales: () => ['Resumed all sales'],
  drain_node: (n) => [`Drained node ${n.target.node}`], undrain_node: (n) => [`Undrained node ${n.target.node}`], replace_node: (n) => [`Started replacing node ${n.target.node}`], remove_node: (n) => [`Removed node ${n.target.node}`],
  handoff_shard: (n) => [`Transferred leadership of shard ${n.target.shard}`], put_token: (n) => [`Created or updated token ${n.target.token}`], revoke_token: (n) => [`Revoked token ${n.target.token}`],
  delete_sku: () => ['Deleted'], erase_buyer: () => ['Erased a buyer’s personal data'], set_returns_for: (n) => [`Set the return window to ${duration(1000 * n.detail.seconds)}`], split_cluster: () => ['Activated all shards'], upgrade_cluster: () => ['Finalized the upgrade'],
  demo: (n) => [`Demo: ${n.target.what} node ${n.target.node}`],
  backup: () => ['Created a backup'], restore: () => ['Restored a backup'],
};

const shortfallNote = (detail) => (detail?.allow_negative ? ' (shortfall allowed)' : '');

const changes = (n) => rulesInWords(Object.fromEntries(Object.keys({...n.before, ...n.after}).filter((k) => k !== 'version').map((k) => [k, n.after?.[k] ?? null])));

// many says what was done with one SKU or many by one request.
function many({detail: d}) {
  const skus = d.changed === 1 ? '' : ` ${units(d.changed, 'SKU')}`;
  if (d.rules) return `Updated policy${skus && ` for${skus}`} (${rulesInWords(d.rules)})`;
  if (d.delta > 0) return skus ? `Restocked${skus} with ${units(d.delta)} each` : `Restocked ${units(d.delta)}`;
  if (d.delta) return (skus ? `Adjusted${skus} by ${count(d.delta)} each` : `Adjusted stock by ${count(d.delta)}`) + shortfallNote(d);
  if (d.sold_before) return `Marked${skus} as shipped`;
  return `${d.paused ? 'Paused' : 'Resumed'}${skus}`;
}

// skuOf is the SKU that a note is about, if that is one.
const skuOf = (n) => n.target.sku ?? (n.detail?.skus?.length === 1 ? n.detail.skus[0] : undefined);

// told says in words what a note is about, why it was done if somebody said so, and whether it surely was.
export const told = (n) => [(done[n.operation]?.(n) ?? [n.operation.replaceAll('_', ' ')])[0], n.detail?.reason || n.detail?.reference].filter(Boolean).join(': ') + (n.unknown ? ' (timed out, outcome unknown)' : '');

// concernsSales tells whether a note is about more than who may do what.
export const concernsSales = (n) => !/token$|^demo$/.test(n.operation);

// marks are those of notes that a chart of a SKU shows; without one, those of the cluster and of all. What has most to do
// with it is first.
export const marks = (notes, sku) => notes.filter((n) => concernsSales(n) && (!sku || (n.target.sku ? n.target.sku === sku : n.detail?.skus?.includes(sku) ?? true)))
  .map((n) => ({at: Date.parse(n.at) / 1000, text: skuOf(n) && !sku ? `${skuOf(n)}: ${told(n)}` : told(n), own: Boolean(skuOf(n)), bad: ['node_down', 'pause', 'stop_sales'].includes(n.operation) || n.detail?.paused === true}))
  .sort((a, b) => b.bad - a.bad || b.own - a.own || b.at - a.at);

// about names what was changed. Of many SKUs at once not all are named.
const about = (n) => [...Object.values(n.target), ...(n.detail?.skus ?? [])].join(' ');
const unnamed = (n) => n.detail?.more_skus ?? 0;

const id = (n) => n.at + n.request_id;

// notes is a table of them.
export function notes() {
  const rows = el('tbody');
  const element = el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Audit log entries'}, el('table.diary', {}, el('thead', {}, el('tr', {}, ...['Time', 'Event', 'SKU', 'Actor'].map((t) => el('th', {scope: 'col'}, t)))), rows));
  return {element, update(all, known = all) {
    const undos = new Map(known.filter((n) => n.detail?.undo && !n.detail.refused).map((n) => [n.detail.undo, n.at]));
    element.hidden = !all.length;
    const undone = (n) => n.detail?.id && undos.get(n.detail.id);
    keyed(rows, all, (n) => id(n) + undone(n), (n) => ({element: el('tr', {}, el('td', {}, stamp(n.at)), el('td', {}, told(n), undone(n) ? el('span.note', {}, ` (undone at ${stamp(undone(n))})`) : back(n)),
      el('td', {}, ...named(n)), el('td', {}, !n.who || n.who === 'unknown' ? '–' : n.who))}));
  }};
}

// onSaleWarning returns a warning if restoring the previous values of these rules can open a sale.
const onSaleWarning = (rules) => ('sale_starts_at' in rules || 'sale_ends_at' in rules ? ' SKUs go on sale immediately if their previous start and end times allow it. To prevent this, pause them first.' : '');

// back offers to undo a change of many.
const back = (n) => (/^(change_skus|stop_sales)$/.test(n.operation) && n.detail?.id ? el('button.no-print.as-admin', {onclick: () => ask({
  title: 'Undo this change?', text: `${told(n)} at ${stamp(n.at)}. ${n.detail.rules ? `Undo restores the previous values. It skips any SKU where these values have been changed again.${onSaleWarning(n.detail.rules)}` : n.detail.delta ? 'Undo reverses the stock change. It skips any SKU that was counted afterward or has too few units available.' : `Undo ${n.detail.paused ? 'resumes' : 'pauses'} each affected SKU, unless that SKU has been paused or resumed again.`}`, send: 'Undo change', done: () => undo(n.detail.id),
})}, 'Undo') : null);

// named is the first SKU of a note, and how many others there are.
function named(n) {
  const [first, ...others] = n.target.sku ? [n.target.sku] : n.detail?.skus ?? [];
  const rest = others.length + unnamed(n);
  return first ? [el('a', {href: skuLink(first)}, first), rest ? ` and ${count(rest)} more` : ''] : ['–'];
}

// save gives the user notes as a table.
export const save = (all) => csv('diary.csv', ['at', 'operation', 'what', 'target', 'who', 'request_id'], all.map((n) => [sheetTime(n.at), n.operation, told(n), about(n), n.who, n.request_id]));

const [PAGE, SHOWN] = [1000, 200]; // notes that are read at once, and shown until more are asked for

export function diary() {
  const list = notes();
  const found = el('p.note', {role: 'status'}, 'Loading…');
  const search = el('input', {type: 'search', placeholder: 'Search SKU, event or actor', ariaLabel: 'Search the audit log', oninput() { most = SHOWN; fill(); }});
  const more = el('button', {hidden: true, onclick() { most += SHOWN; fill(); }}, 'Show more');
  let [all, next, most] = [[], '', SHOWN]; // what was read, the newest first; the cursor of the next page, null after the last
  const matching = () => all.filter((n) => `${told(n)} ${about(n)} ${n.who}`.toLowerCase().includes(search.value.trim().toLowerCase()));
  const show = () => {
    const some = matching();
    list.update(some.slice(0, most), all);
    more.hidden = some.length <= most;
    const large = search.value.trim() ? all.filter(unnamed).length : 0;
    text(found, large ? `${units(large, 'bulk change')} of more than 100 SKUs may also match, because large changes don’t list every SKU. Search for “SKUs” to see all bulk changes.` : some.length ? '' : next === null ? `No ${search.value.trim() ? 'matching ' : ''}entries in the last 60 days.` : 'Searching older entries…');
  };
  // older reads on, one page after the other, for as long as it is wanted.
  let reading;
  const older = async (wanted) => {
    while (next !== null && wanted()) {
      await (reading ??= json('GET', `v1/diary?${new URLSearchParams({limit: PAGE, ...(next && {cursor: next})})}`)
        .then((page) => { all.push(...page.data); next = page.next_cursor; }).finally(() => { reading = undefined; }));
    }
  };
  const fill = () => { show(); return older(() => matching().length <= most).then(show, (e) => text(found, e.message)); };
  const refresh = async () => {
    if (reading || !all.length) return fill();
    try {
      const page = await json('GET', 'v1/diary');
      const known = new Set(all.map(id));
      const news = page.data.filter((n) => !known.has(id(n)));
      if (news.length === page.data.length && page.next_cursor) [all, next] = [page.data, page.next_cursor]; // there may be more between them
      else all = [...news, ...all].sort((a, b) => b.at.localeCompare(a.at));
      return fill();
    } catch (e) { return text(found, e.message); }
  };
  const button = el('button', {onclick: () => attempt(button, async () => { await older(() => true); save(matching()); })}, 'Export');
  refresh();
  const again = setInterval(refresh, 5000);
  return {
    title: 'Audit log', sku: live.sku,
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Audit log'), search, button), list.element, found, more),
    update() {}, close: () => clearInterval(again),
  };
}

// Who has changed what: as sentences, as a list, and as marks in charts.
import {count, duration, el, keyed, skuLink, stamp, text, units, when} from './ui.js';
import {undo, undoImport} from './actions.js';
import {addressParameters, saveInAddress} from './address.js';
import {exportButton} from './export.js';
import {live} from './live.js';
import {pageReader} from './page-reads.js';
import {entryCount} from './next-drop.js';
import {describeOverride} from './objections.js';
import {rulesInWords} from './policy.js';

export const AUDIT_LOG_LIMITS = 'The audit log covers up to 60 days, and is not restored from backups.';

const done = {
  node_down: (n) => [`Node ${n.target.node} down`, true], node_up: (n) => [`Node ${n.target.node} up`],
  pause: () => ['Paused'], resume: () => ['Resumed'],
  restock: (n) => [`Restocked ${units(n.detail?.quantity ?? 0)}`],
  adjust: (n) => [`Adjusted stock by ${count(n.detail?.delta ?? 0)}${lossNote(n.detail)}`], count: (n) => [`Counted ${units(n.detail?.counted ?? 0)}`],
  move: (n) => [`Moved ${units(n.detail?.quantity ?? 0)} to ${n.detail?.to_sku}`],
  put_sku: (n) => [n.before || (n.detail && n.detail.on_hand === undefined) ? updatedPolicy(n) : created(n)], patch_sku: (n) => [updatedPolicy(n)], release: () => ['Released a reservation'],
  reset_buyer: () => ['Reset a buyer’s limit'], ship_sku: () => ['Marked as shipped'], import_skus: (n) => [imported(n.detail) + shippedNote(n.detail) + rejectedNote(n.detail)], counts_batch: (n) => [`Counted ${units((n.detail?.counts ?? 0) - (n.detail?.refused ?? 0), 'SKU')}${rejectedNote(n.detail)}`],
  movements_batch: (n) => [`Recorded ${units((n.detail?.movements ?? 0) - (n.detail?.refused ?? 0), 'stock movement')}${rejectedNote(n.detail)}`],
  reset_buyers: (n) => [`Reset all buyers’ limits${n.detail?.limit_group ? ` (limit group ${n.detail.limit_group})` : ''}`],
  clear_waitlist: (n) => [`Cleared the waitlist${n.detail?.canceled ? ` (${entryCount(n.detail.canceled)})` : ''}`],
  change_skus: (n) => [many(n) + rejectedNote(n.detail)], undo_change: (n) => [`Undo: ${many(n)}${rejectedNote(n.detail)}`],
  stop_sales: (n) => [n.detail?.paused ? many(n) : 'Stopped all sales', true], resume_sales: () => ['Resumed all sales'],
  drain_node: (n) => [`Drained node ${n.target.node}`], undrain_node: (n) => [`Undrained node ${n.target.node}`], replace_node: (n) => [`Started replacing node ${n.target.node}`], remove_node: (n) => [`Removed node ${n.target.node}`],
  handoff_shard: (n) => [`Transferred leadership of shard ${n.target.shard}`], put_token: (n) => [`${n.after?.name ? 'Created' : n.unknown || n.replayed ? 'Created or updated' : 'Updated'} token ${n.target.token}`], revoke_token: (n) => [`Revoked token ${n.target.token}`],
  delete_sku: () => ['Deleted'], erase_buyer: () => ['Erased a buyer’s personal data'], set_returns_for: (n) => [`Set the return window to ${duration(1000 * n.detail.seconds)}`], split_cluster: () => ['Split the cluster'], upgrade_cluster: () => ['Finalized the upgrade'],
  reenter: (n) => [`Submitted ${units(n.detail?.orders ?? 0, 'order')} for re-entry`],
  reenter_stock: () => ['Re-entered stock changes'], reenter_erasures: () => ['Repeated erasures'],
  set_reentry_status: (n) => [n.detail?.complete ? 'Completed the re-entry' : 'Marked the re-entry as incomplete'],
  advance_time: (n) => [n.detail?.seconds ? `Moved shard time forward by ${duration(1000 * n.detail.seconds)}` : 'Checked shard time, which did not lag'],
  postpone_upgrade: (n) => [`Postponed the finalizing of the upgrade${n.detail?.way_back_until ? ` until ${stamp(n.detail.way_back_until)}` : ''}`],
  advance_clock: (n) => [`Advanced the test clock to ${stamp(n.detail.to)}`],
  demo: (n) => [`Demo: ${n.target.what} node ${n.target.node}`],
  backup: () => ['Created a backup'], restore: () => ['Restored a backup'],
};

const outcomeNote = (n) => (n.unknown ? ' (timed out, outcome unknown)' : n.replayed ? ' (replay, already applied)' : '');
const allowedNote = (n) => (n.detail?.allow ? ` (objections overridden: ${n.detail.allow.split(',').map(describeOverride).join(', ')})` : '');
const lossNote = (detail) => (detail?.allow_negative && detail.delta < 0 ? ' (recorded as a loss)' : '');
const shippedNote = (detail) => (detail?.shipped ? `, ${units(detail.shipped)} marked as shipped` : '');
const movementTime = ({detail}) => (detail?.happened_at ? `Happened at ${stamp(detail.happened_at)}` : '');

function rejectedNote(detail) {
  if (!detail?.refused) return '';
  const unknown = detail.outcome_unknown ? ` (${count(detail.outcome_unknown)} timed out, outcome unknown)` : '';
  return `, ${count(detail.refused)} rejected${unknown}`;
}

const changes = (n) => rulesInWords(Object.fromEntries(Object.keys({...n.before, ...n.after}).filter((k) => k !== 'version').map((k) => [k, n.after?.[k] ?? null])));
const updatedPolicy = (n) => (changes(n) ? `Updated policy (${changes(n)})` : 'Updated policy');

// created names the initial stock of a SKU that has its own.
function created({after, detail}) {
  const sku = after ?? detail ?? {};
  const hasStock = sku.on_hand !== undefined && sku.tracked !== false && !sku.components;
  return hasStock ? `Created with ${units(Math.max(0, sku.on_hand))}` : 'Created';
}

// imported says what kind of import an entry is. The Restock dialog also sends an import.
function imported({created: createdCount = 0, changed = 0, delivery, inventory_count: isCount} = {}) {
  const skus = units(createdCount + changed, 'SKU');
  if (delivery) return `Restocked ${skus} (${delivery})`;
  return `Imported ${skus}${isCount ? ' (file with counts)' : ''}`; // Such a file can also have rows that only change a policy.
}

// many says what was done with one SKU or many by one request.
function many({detail: d}) {
  const skus = d.changed === 1 ? '' : ` ${units(d.changed, 'SKU')}`;
  if (d.import) return `Import of ${units(d.changed, 'SKU')}`;
  if (d.delete) return `Deleted${skus}`;
  if (d.rules) return `Updated policy${skus && ` for${skus}`} (${rulesInWords(d.rules)})`;
  if (d.delta > 0) return skus ? `Restocked${skus} with ${units(d.delta)} each` : `Restocked ${units(d.delta)}`;
  if (d.delta) return (skus ? `Adjusted${skus} by ${count(d.delta)} each` : `Adjusted stock by ${count(d.delta)}`) + lossNote(d);
  if (d.sold_before) return `Marked${skus} as shipped`;
  return `${d.paused ? 'Paused' : 'Resumed'}${skus}`;
}

const TOKEN_SETTINGS = {role: ['Role', String], sku_prefix: ['SKU prefix', String], requests_per_second: ['Requests per second', count], expires_at: ['Expires', when]};

// tokenSettings lists the settings that an entry gave a token, or removed from it.
function tokenSettings({before, after, detail}) {
  const settings = Object.entries(TOKEN_SETTINGS).filter(([key]) => before?.[key] || after?.[key])
    .map(([key, [label, format]]) => `${label}: ${after?.[key] ? format(after[key]) : 'none'}`);
  return [...settings, detail?.new_secret && !after?.name && 'New secret'].filter(Boolean).join(' · ');
}

// ownEffect says what an entry for many SKUs did to the one SKU for which it was read, or what an entry did to a token.
function ownEffect(n) {
  if (n.operation === 'put_token') return n.unknown ? '' : tokenSettings(n);
  if (n.sku_uncertain) return 'May not have included this SKU';
  if (n.operation === 'movements_batch' && n.after) return `${n.after.delta < 0 ? 'Outgoing' : 'Incoming'}: ${units(Math.abs(n.after.delta))}`;
  if (!n.after || !['import_skus', 'counts_batch', 'undo_change'].includes(n.operation)) return ''; // the event says it all
  const {on_hand: onHand, received, ...rules} = n.after;
  const was = n.before?.on_hand === undefined || n.before.on_hand === onHand ? '' : `${count(n.before.on_hand)} → `;
  const stock = onHand !== undefined && (n.operation === 'import_skus' && !n.before ? `Created with ${units(onHand)}` : `On hand: ${was}${count(onHand)}`);
  return [stock, received && `Received: ${units(received)}`, rulesInWords(rules)].filter(Boolean).join(' · ');
}

// listedSKUs returns the SKUs that an entry lists, if any. The entry of a restore has a number in the same field.
const listedSKUs = (n) => (Array.isArray(n.detail?.skus) ? n.detail.skus : undefined);

// skuOf is the SKU that a note is about, if that is one.
const skuOf = (n) => n.target.sku ?? (listedSKUs(n)?.length === 1 ? listedSKUs(n)[0] : undefined);

// told says in words what a note is about, why it was done if somebody said so, and whether it surely was.
export const told = (n) => [(done[n.operation]?.(n) ?? [n.operation.replaceAll('_', ' ')])[0], n.detail?.reason || n.detail?.reference].filter(Boolean).join(': ') + allowedNote(n) + outcomeNote(n);

// concernsSales tells whether a note is about more than who may do what, or a buyer's personal data.
export const concernsSales = (n) => !/token$|^demo$|^erase_buyer$|^reenter_erasures$/.test(n.operation);

// marks are those of notes that a chart of some SKUs shows. What has most to do with them is first. forSKU says that the
// server has already chosen the notes.
export const marks = (notes, skus, forSKU) => notes.filter((n) => concernsSales(n) && (forSKU || (n.target.sku ? skus.includes(n.target.sku) : listedSKUs(n)?.some((sku) => skus.includes(sku)) ?? true)))
  .map((n) => ({at: Date.parse(n.at) / 1000, text: skuOf(n) && skus.length > 1 ? `${skuOf(n)}: ${told(n)}` : told(n), own: Boolean(skuOf(n)), bad: ['node_down', 'pause', 'stop_sales'].includes(n.operation) || n.detail?.paused === true}))
  .sort((a, b) => b.bad - a.bad || b.own - a.own || b.at - a.at);

// about names what was changed. Of many SKUs at once not all are named.
const about = (n) => [...Object.values(n.target), ...(listedSKUs(n) ?? [])].join(' ');
const unnamed = (n) => n.detail?.more_skus ?? 0;

const id = (n) => n.at + n.request_id;

// notes is a table of them.
export function notes() {
  const rows = el('tbody');
  const element = el('div.scroll.card', {hidden: true, tabIndex: 0, role: 'group', ariaLabel: 'Audit log entries'}, el('table.diary', {}, el('thead', {}, el('tr', {}, ...['Time', 'Event', 'SKU', 'Actor'].map((t) => el('th', {scope: 'col'}, t)))), rows));
  return {element, update(all, known = all) {
    const undos = new Map(known.filter((n) => n.detail?.undo && !n.detail.refused).map((n) => [n.detail.undo, n.at]));
    element.hidden = !all.length;
    const undone = (n) => n.detail?.id && undos.get(n.detail.id);
    keyed(rows, all, (n) => id(n) + undone(n), (n) => ({element: el('tr', {}, el('td', {}, stamp(n.at)), el('td', {}, undone(n) ? null : back(n), told(n), undone(n) ? el('span.note', {}, ` (undone at ${stamp(undone(n))})`) : null, el('small.note', {}, [movementTime(n), ownEffect(n)].filter(Boolean).join(' · '))),
      el('td', {}, ...named(n)), el('td', {}, !n.who || n.who === 'unknown' ? '' : n.who))}));
  }};
}

// back offers to undo a change of many, or an import.
const back = (n) => (/^(change_skus|stop_sales|import_skus)$/.test(n.operation) && n.detail?.id ? el('button.no-print.as-staff', {onclick: () => (n.operation === 'import_skus' ? undoImport : undo)(n.detail.id, `${told(n)} at ${stamp(n.at)}.`)}, 'Undo') : null);

// named is the first SKU of a note, and how many others there are.
function named(n) {
  const [first, ...others] = n.target.sku ? [n.target.sku] : listedSKUs(n) ?? [];
  const rest = others.length + unnamed(n);
  return first ? [el('a', {href: skuLink(first)}, first), rest ? ` and ${count(rest)} more` : ''] : [];
}

const [PAGE, SHOWN] = [1000, 200]; // notes that are read at once, and shown until more are asked for

export function diary() {
  const read = pageReader();
  const list = notes();
  const found = el('p.note', {role: 'status'}, 'Loading…');
  const search = el('input', {type: 'search', name: 'search', value: addressParameters().search ?? '', placeholder: 'Search SKU, event or actor', ariaLabel: 'Search the audit log', oninput() { most = SHOWN; saveInAddress({search: search.value.trim()}); fill(); clearTimeout(typing); typing = setTimeout(findSKU, 150); }});
  const more = el('button', {hidden: true, onclick() { most += SHOWN; fill(); }}, 'Show more');
  let [all, next, most] = [[], '', SHOWN]; // what was read, the newest first; the cursor of the next page, null after the last
  let [ofSKU, typing] = [{sku: '', ids: new Set()}, 0]; // the entries about the SKU that was searched for, also those that don't name it
  const searchedSKU = () => (ofSKU.sku === search.value.trim() && ofSKU.ids.size ? ofSKU.sku : '');
  const matching = () => all.filter((n) => (searchedSKU() && ofSKU.ids.has(id(n))) || `${told(n)} ${about(n)} ${n.who}`.toLowerCase().includes(search.value.trim().toLowerCase()));
  const findSKU = async () => {
    const sku = search.value.trim();
    const page = sku && await read('v1/diary', {sku, limit: PAGE}).catch(() => null); // the text need not be a valid SKU
    if (page && sku === search.value.trim()) { ofSKU = {sku, ids: new Set(page.data.map(id))}; show(); }
  };
  const show = () => {
    const some = matching();
    list.update(some.slice(0, most), all);
    more.hidden = some.length <= most;
    text(button, search.value.trim() && !searchedSKU() ? 'Export all' : 'Export');
    const large = search.value.trim() && !searchedSKU() ? all.filter(unnamed).length : 0;
    text(found, large ? `${units(large, 'bulk change')} of more than 100 SKUs may also match. To include large changes, enter a complete SKU.` : some.length ? '' : next === null ? `No ${search.value.trim() ? 'matching ' : ''}entries. ${AUDIT_LOG_LIMITS}` : 'Searching older entries…');
  };
  // older reads on, one page after the other, for as long as it is wanted.
  let reading;
  const older = async (wanted) => {
    while (next !== null && wanted()) {
      await (reading ??= read('v1/diary', {limit: PAGE, cursor: next})
        .then((page) => { all.push(...page.data); next = page.next_cursor; }).finally(() => { reading = undefined; }));
    }
  };
  const fill = () => { show(); return older(() => matching().length <= most).then(show, (e) => text(found, e.message)); };
  const refresh = async () => {
    if (reading || next === '') return fill(); // the first page is still missing
    try {
      const page = await read('v1/diary');
      const known = new Set(all.map(id));
      const news = page.data.filter((n) => !known.has(id(n)));
      if (news.length) findSKU();
      if (news.length === page.data.length && page.next_cursor) [all, next] = [page.data, page.next_cursor]; // there may be more between them
      else all = [...news, ...all].sort((a, b) => b.at.localeCompare(a.at));
      return fill();
    } catch (e) { return text(found, e.message); }
  };
  const button = exportButton('audit-log', 'v1/diary', () => ({sku: searchedSKU()}));
  refresh();
  findSKU();
  addEventListener('changed', refresh);
  const again = setInterval(() => document.hidden || refresh(), 5000);
  return {
    title: 'Audit log', sku: live.sku,
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Audit log'), search, button), list.element, found, more),
    update() {}, close() { clearInterval(again); clearTimeout(typing); removeEventListener('changed', refresh); },
  };
}

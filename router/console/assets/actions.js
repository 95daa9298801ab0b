// What can be done with SKUs, and taken back. Each act is one request, which the node finishes whatever becomes of this page.
//
// A target is what an act is about: {name, select, one}. name is how buttons and dialogs call it, select has the fields of the request that
// say the same, and one is the SKU if there is only that.
import {Refusal, ask, attempt, count, el, field, lines, local, newKey, request, say, text, units, when} from './ui.js';
import {inRuleWords} from './rules.js';

export const single = (/** @type {{sku: string}} */ sku) => ({name: sku.sku, select: {skus: [sku.sku]}, one: sku});

// begin sends a change, and throws if nothing was begun. It gives what tells how far the change is, until it has ended.
async function begin(path, body, done, key) {
  const answer = await request('POST', path, {body, headers: {Accept: 'application/x-ndjson', ...key && {'Idempotency-Key': key}}}).catch((error) => {
    throw new Error(error instanceof Refusal ? inRuleWords(error.message) : LOST);
  });
  return {ended: follow(answer, done)};
}

const LOST = 'The connection was lost, so a part of it may be done. Send it again as it is: that does the rest, and nothing twice.';

async function follow(answer, done) {
  let r;
  try {
    for await (r of lines(answer)) if (!r.done && r.total > 1) say(`${count(r.changed + r.same + r.refused)} of ${units(r.total, 'SKU')} … It goes on if you close this page.`);
  } catch { /* see below */ }
  if (r?.done) tell(r, done); else say(LOST, true);
  return Boolean(r?.done);
}

// tell says what became of a change.
export function tell(/** @type {object} */ r, /** @type {string} */ done) {
  const what = (n) => (r.total === 1 ? r.skus[0] : units(n, 'SKU'));
  const said = [
    r.changed && `${what(r.changed)} ${done}.`, r.same && `${what(r.same)} ${r.same === 1 ? 'was' : 'were'} like that already.`, r.refused && `${what(r.refused)} refused.`, ...r.reasons.map((why) => inRuleWords(why.detail)),
    r.pending_shards && `No answer from shard ${r.pending_shards.join(', ')} yet.`, !r.total && 'No SKU is selected.',
  ];
  say(said.filter(Boolean).join(' '), r.refused > 0, r.id && r.changed ? () => undo(r.id) : null);
  dispatchEvent(new Event('changed'));
}

export const undo = (/** @type {string} */ id) => begin('v1/bulk/undo', {id}, 'as before').catch((error) => say(error.message, true));

const change = (target, act, done, key) => begin('v1/bulk', {...target.select, ...act}, done, key);

const restock = (target, key = newKey()) => ask({
  title: `Restock ${target.name}`, send: 'Change the stock', fields: [
    field(target.one ? 'Units' : 'Units for each', {name: 'quantity', type: 'number', min: -1e9, max: 1e9, required: true}, 'That came in. With a minus: that are gone, such as -3 when three broke.'),
    field('Reference', {name: 'reference', maxLength: 255}, 'Such as the number of a delivery, or a reason. It can be left out.'),
  ],
  async done({quantity, reference}) { // the dialog has the key, so it stays until the end is known
    const n = Number(quantity);
    const {ended} = await change(target, {delta: n, reference}, n < 0 ? `corrected: ${units(-n)} taken away` : `restocked: ${units(n)} came in${target.one ? '' : ' for each'}`, key);
    if (!await ended) throw new Error(LOST);
  },
});

const limit = (target) => ask({
  title: `Limit ${target.name}`, send: 'Set the limit', text: 'How many units one buyer can have in all. An empty field is no limit. It holds for reservations in which the shop names the buyer.',
  fields: [field('Units per buyer', {name: 'most', type: 'number', min: 1, value: target.one?.max_per_buyer || ''})],
  done: ({most}) => change(target, {rules: {max_per_buyer: Number(most) || null}}, most ? `limited to ${count(Number(most))} for each buyer` : 'without a limit'),
});

// timed sets when a sale opens or ends. To take that away is a choice of its own: half a time must not open a sale.
const timed = (key, verb, without) => (target) => ask({
  title: `When ${target.one ? 'does' : 'do'} ${target.name} ${verb}?`, send: 'Set the time', fields: [
    field(`Time, in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`, {name: 'at', type: 'datetime-local', value: target.one?.[key] ? local(target.one[key]).slice(0, 16) : ''}),
    el('label', {}, el('input', {name: 'none', type: 'checkbox'}), ` ${without}`),
  ],
  done({at, none}) {
    if (!at && !none) throw new Error('Give a day and a time.');
    if (!none && new Date(at) < new Date()) throw new Error(`${when(at)} is over.`);
    return change(target, {rules: {[key]: none ? null : new Date(at).toISOString()}}, none ? `changed: ${without.toLowerCase()}` : `will ${verb} ${when(at)}`);
  },
});

// shipped tells that what was sold has left the house: before that nobody can say what a count has counted.
const shipped = (target) => ask({
  title: `Everything of ${target.name} shipped?`, send: 'It has left', text: 'All units that were sold until now have left the house. This can’t be taken back.',
  done: () => change(target, {sold_before: new Date().toISOString()}, 'shipped: what was sold has left the house'),
});

const DIALOGS = {Restock: restock, Limit: limit, Opens: timed('sale_starts_at', 'open', 'No opening, on sale at once'), Ends: timed('sale_ends_at', 'end', 'No end'), Shipped: shipped};

const SETTLE = 2000; // milliseconds for which buttons do nothing after the page has turned to another SKU by itself

// buttons are Pause and Resume, and those of some dialogs. They act on the target that was shown last, which they name.
export function buttons(/** @type {string[]} */ dialogs = ['Restock', 'Limit']) {
  let [target, paused, waits] = [null, false, 0];
  const guarded = (act) => () => (Date.now() < waits ? say(`The page has just turned to ${target.name}, so nothing was done.`, true) : act());
  const pausing = (wanted) => {
    const b = el('button.as-admin', {onclick: guarded(() => attempt(b, async () => (await change(target, {paused: wanted()}, wanted() ? 'paused: nobody can reserve' : 'resumed')).ended))});
    return b;
  };
  const [toggle, resume] = [pausing(() => !paused), pausing(() => false)];
  const element = el('p.actions.no-print', {}, toggle, resume, ...dialogs.map((name) => el(`button.as-${name === 'Shipped' ? 'stock' : 'admin'}`, {onclick: guarded(() => DIALOGS[name](target))}, name)));
  return {element, update(now, turned = false) {
    if (turned) waits = Date.now() + SETTLE;
    [target, paused, resume.hidden] = [now, Boolean(now.one?.paused), Boolean(now.one)];
    text(toggle, `${paused ? 'Resume' : 'Pause'} ${now.name}`);
    text(resume, `Resume ${now.name}`);
  }};
}

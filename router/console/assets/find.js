// What became of an order, or of all that somebody has asked for, as a line in time: for those who answer the phone.
import {ask, attempt, duration, el, field, json, say, skuLink, skuPath, stamp, text, units} from './ui.js';
import {orderBadge} from './badges.js';
import {buyerCards, erasureOffer, hasUnknownSpelling} from './buyers.js';
import {linesToPack, orderHistory} from './fulfillment.js';
import {live} from './live.js';
import {pageReader} from './page-reads.js';
import {lines, preorders} from './preorders.js';
import {retryOn} from './retry.js';
import {serverNow} from './server-clock.js';

const MOST = 200; // reservations of one question
const ELECTION_LIMIT_MS = 10_000; // for how long a search waits for a shard to get a leader

// search asks in all ways that there are. Of old sales only hashes are kept, so the result gets the text that matched. A key needs its spellings.
async function search(read, who) {
  const bare = who.replace(/^#\s*/, '');
  const spellings = [...new Set([who, bare, `#${bare}`].flatMap((s) => [s, s.toLowerCase(), s.toUpperCase()]))];
  let incompleteUntil;
  const by = async (name, value, spelling) => {
    const found = [];
    let cursor = '';
    do { // A page ends early if it has large orders.
      const page = await read('v1/reservations', {[name]: value, ended: 1, limit: MOST - found.length, spelling, cursor});
      found.push(...page.data);
      cursor = page.next_cursor;
      incompleteUntil ??= page.incomplete_until;
    } while (cursor && found.length < MOST);
    const matchesBuyer = name === 'buyer';
    const buyer = matchesBuyer && !spelling ? value : undefined; // only an exact search proves the spelling
    const reference = name === 'reference' ? value : undefined;
    return found.map((r) => ({buyer_id: buyer, reference, ...r, matchesBuyer, cut: Boolean(cursor)}));
  };
  const together = async (asks) => {
    const answers = await Promise.allSettled(asks);
    const failed = answers.find((a) => a.reason && !['invalid-request', 'reservation-not-found', 'return-period-over'].includes(a.reason.code));
    if (failed) throw failed.reason; // a part of the answer would look like all of it
    const byID = Map.groupBy(answers.flatMap((a) => a.value ?? []), (r) => r.id);
    return [...byID.values()].map((same) => ({
      ...same.at(-1),
      reference: same.find((r) => r.reference)?.reference,
      buyer_id: same.find((r) => r.buyer_id)?.buyer_id,
      matchesBuyer: same.some((r) => r.matchesBuyer),
    })).sort((a, b) => b.created_at.localeCompare(a.created_at));
  };
  // A reservation ID needs no scan of the orders.
  const withID = /^r-[0-9a-z]+$/i.test(bare) ? await together([read(`v1/reservations/${bare.toLowerCase()}`).then((r) => [r])]) : [];
  if (withID.length) return {list: withID, similar: []};
  const exact = await together([
    ...spellings.filter((s) => /^[!-~]{1,128}$/.test(s)).map((s) => by('key', s)), by('reference', who, 'any'), by('buyer', who, 'any'),
    ...[...new Set([who, who.toLowerCase()])].map((s) => by('buyer', s)), // erasing and resetting need the exact buyer ID
  ]);
  const similar = exact.length || bare.length < 3 ? [] : await together([by('reference', bare, 'part'), by('buyer', bare, 'part')]);
  return {list: exact, similar, incompleteUntil};
}

// skuHint returns a link to the page of the SKU with this name. It returns nothing if the SKU cannot be read.
const skuHint = (read, name) => read(skuPath(name)).then(
  ({sku}) => (sku === name ? [`“${sku}” is a SKU. To list its orders, `, el('a', {href: skuLink(sku)}, 'open the SKU’s page'), '.'] : []),
  () => [],
);

const limitNote = (orders) => (orders.some((r) => r.cut) ? ` More than ${MOST} orders match. Only the oldest are shown.` : '');

// similarOffer returns a button that calls show. A complete value, such as W-10, is also a part of other customers' values, so
// partial matches appear only on request.
const similarOffer = (show) => el('p.actions', {},
  el('span.note', {}, 'Did you enter only a part of the order number or buyer ID?'),
  el('button', {onclick: show}, 'Show similar orders'));

export function find(/** @type {string} */ asked = '') {
  const read = pageReader();
  const [stories, people] = [el('div.stories'), el('div')];
  const found = el('p', {role: 'status'}, 'Search by order number, buyer ID or reservation ID. To list the orders of a SKU, open the SKU’s page.');
  const known = el('p.note');
  const button = el('button.main', {}, 'Search');
  const input = el('input', {type: 'search', name: 'who', value: asked, required: true, maxLength: 255, size: 28, ariaLabel: 'Search orders', placeholder: 'Order, buyer or reservation'});
  let expanded = ''; // The search whose similar orders are shown, so that they stay after a release.
  const showSimilar = (who, orders) => {
    expanded = who;
    const caution = `These orders only resemble “${who}”, so they may belong to other customers.${limitNote(orders)}`;
    stories.replaceChildren(el('p.notice', {}, caution), ...orders.map((r) => story(r, again)));
  };
  const look = async () => {
    const who = input.value.trim();
    if (!who) return;
    history.replaceState(null, '', `#/find/${encodeURIComponent(who)}`);
    for (const part of [stories, people]) part.replaceChildren();
    text(found, 'Searching…');
    const {list, similar, incompleteUntil} = await retryOn('shard-unavailable', ELECTION_LIMIT_MS, () => search(read, who));
    const hint = list.length ? [] : await skuHint(read, who);
    stories.replaceChildren(...list.map((r) => story(r, again)));
    const sum = (status) => units(list.filter((r) => r.status === status).reduce((n, r) => n + r.lines.reduce((m, l) => m + l.quantity, 0), 0));
    const older = incompleteUntil ? ` Orders confirmed up to ${stamp(incompleteUntil)} can be found only by reservation ID, idempotency key or exact buyer ID.` : '';
    text(found, !list.length ? `No orders found for “${who}”. The order may still be valid. Try the exact buyer ID or the reservation ID, and check your store’s records.${older}`
      : `${units(list.length, 'order')} found: ${sum('reserved')} reserved, ${sum('confirmed')} sold.${limitNote(list)}`);
    if (hint.length) found.append(' ', ...hint);
    if (similar.length) stories.append(similarOffer(() => showSimilar(who, similar)));
    stories.append(...erasureOffer(list, who, again));
    if (similar.length && expanded === who) showSimilar(who, similar);
    else expanded = '';
    people.replaceChildren(...await buyerCards(list, who, again));
  };
  const again = () => attempt(button, look, (message) => text(found, message));
  if (asked) again();
  const preordered = preorders();
  preordered.reveal();
  return {
    title: 'Orders', sku: live.sku,
    update(m) {
      const returns = m.cluster.returns_for_seconds;
      text(known, `Confirmed orders are kept ${returns ? `for ${duration(1000 * returns)}` : 'until their return window ends'}, and canceled or expired orders for ${duration(1000 * m.cluster.retention_seconds)}. Unshipped orders are kept longer. Rejected requests are not listed.`);
    },
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Orders')), el('form.search', {onsubmit(event) { event.preventDefault(); again(); }}, input, button), found, known, people, stories, preordered.element),
  };
}

// story is what became of a reservation. Not each step has a time that is kept.
function story(r, again) {
  const [end, expires] = [Date.parse(r.ended_at), Date.parse(r.expires_at)];
  const sold = r.status === 'confirmed';
  const toPack = linesToPack(r);
  const {ordered, canceled, returned} = sold ? orderHistory(r) : {ordered: null, canceled: [], returned: []};
  const items = ordered ?? r.lines.filter((l) => l.quantity);
  const hadUnits = r.status !== 'waiting' && !r.never_offered;
  const steps = [
    [r.created_at, !hadUnits ? 'Joined the waitlist' : sold && end === expires ? 'Reserved' : `Reserved until ${stamp(r.expires_at)}`, r.revision ? ' (modified later)' : ''],
    r.never_offered && [r.ended_at, el('b', {}, r.status === 'expired' ? 'Waitlist entry expired.' : 'Removed from the waitlist.'), ' No units were ever reserved.'],
    hadUnits && r.status === 'expired' && [r.ended_at, el('b', {}, 'Expired without confirmation.'), ' The units were released. If the customer was charged, your store either never confirmed the reservation or tried to confirm it too late.'],
    hadUnits && r.status === 'canceled' && [r.ended_at, el('b', {}, 'Canceled.'), ' The units were released.'],
    sold && [r.ended_at, el('b', {}, end > expires ? 'Confirmed after expiry (late payment accepted)' : 'Confirmed')],
    r.ready_at && [r.ready_at, 'All items in stock'], r.backordered && [null, 'Backordered: ', ...lines(r.backordered)],
    r.shipped && [null, el('b', {}, 'Shipped: '), ...lines(r.shipped)],
    canceled.length && [null, el('b', {}, 'Canceled or exchanged: '), ...lines(canceled)],
    returned.length && [null, el('b', {}, 'Returned: '), ...lines(returned)],
    toPack.length && [null, el('b', {}, 'Left to pack: '), ...lines(toPack)],
  ].filter(Boolean);
  const free = r.status === 'waiting' || (r.status === 'reserved' && expires > serverNow()) ? el('button.as-staff', {onclick: () => release(r, r.lines[0].sku, again)}, 'Release') : null;
  const buyer = hasUnknownSpelling(r) ? 'Buyer ID spelled differently' : r.buyer_id;
  const identifiers = [buyer, r.reference && r.id].filter(Boolean).join(' · ');
  return el('section.story.card', {}, el('div.title', {}, el('h2', {}, r.reference ?? r.id), orderBadge(r), free),
    identifiers ? el('p.note', {}, identifiers) : null, items.length ? el('p', {}, sold ? el('b', {}, ordered ? 'Ordered: ' : 'Remaining items: ') : null, ...lines(items)) : null,
    el('ol', {}, ...steps.map(([at, ...what]) => el('li', {}, el('span.note', {}, at ? stamp(at) : '–'), el('span', {}, ...what)))),
    sold ? el('p.note', {}, 'Cancellations, shipments and returns are made in your store’s own system.') : null);
}

// release gives the units of a reservation back, after a question.
export const release = (r, sku, done) => ask({
  title: 'Release this reservation?', text: `Reservation ${r.id}${r.buyer_id ? ` for ${r.buyer_id}` : ''} will be canceled, and its units will become available to other buyers.`, send: 'Release reservation',
  fields: [field('Reason', {name: 'reason', required: true, maxLength: 255}, 'Don’t include personal data. The reason stays in the audit log even if the buyer’s data is erased.')],
  done: async (body) => {
    await json('POST', skuPath(sku, `/reservations/${r.id}/release`), {body});
    say('Reservation released.');
    done();
  },
});

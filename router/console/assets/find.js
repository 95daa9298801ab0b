// What became of an order, or of all that somebody has asked for, as a line in time: for those who answer the phone.
import {ask, attempt, count, duration, el, field, json, request, say, skuLink, skuPath, stamp, text, units} from './ui.js';
import {live} from './live.js';
import {lines, preorders} from './preorders.js';

const MOST = 200; // reservations of one question
const LIMITS = 12; // SKUs and buyers whose limits are shown

// search asks in all ways that there are. Of old sales only a hash of the buyer and of the key is kept, so these need their spellings.
async function search(who) {
  const bare = who.replace(/^#\s*/, '');
  const spellings = [...new Set([who, bare, `#${bare}`].flatMap((s) => [s, s.toLowerCase(), s.toUpperCase()]))];
  const by = (name, value, spelling) => json('GET', `v1/reservations?${new URLSearchParams({[name]: value, ended: 1, limit: MOST, ...(spelling && {spelling})})}`)
    .then((page) => page.data.map((r) => ({buyer_id: name === 'buyer' ? value : undefined, ...r, cut: Boolean(page.next_cursor)})));
  const together = async (asks) => {
    const answers = await Promise.allSettled(asks);
    const failed = answers.find((a) => a.reason && !['invalid-request', 'reservation-not-found', 'return-period-over'].includes(a.reason.code));
    if (failed) throw failed.reason; // a part of the answer would look like all of it
    return [...new Map(answers.flatMap((a) => a.value ?? []).map((r) => [r.id, r])).values()].sort((a, b) => b.created_at.localeCompare(a.created_at));
  };
  const exact = await together([
    ...(/^r-[0-9a-z]+$/i.test(bare) ? [json('GET', `v1/reservations/${bare.toLowerCase()}`).then((r) => [r])] : []),
    ...spellings.filter((s) => /^[!-~]{1,128}$/.test(s)).map((s) => by('key', s)), by('reference', who, 'any'), ...[...new Set([who, who.toLowerCase()])].map((s) => by('buyer', s, 'any')),
  ]);
  return exact.length || bare.length < 3 ? {list: exact} : {list: await together([by('reference', bare, 'part'), by('buyer', bare, 'part')]), partly: true};
}

export function find(/** @type {string} */ asked = '') {
  const [stories, people] = [el('div'), el('div')];
  const found = el('p', {role: 'status'}, 'Type what the customer can tell you.');
  const known = el('p.note');
  const button = el('button.main', {}, 'Find');
  const input = el('input', {type: 'search', name: 'who', value: asked, required: true, maxLength: 255, size: 28, ariaLabel: 'Buyer, order or reservation', placeholder: 'Buyer, order or reservation'});
  const look = async () => {
    const who = input.value.trim();
    if (!who) return;
    history.replaceState(null, '', `#/find/${encodeURIComponent(who)}`);
    for (const part of [stories, people]) part.replaceChildren();
    text(found, 'Looking …');
    const {list, partly} = await search(who);
    stories.replaceChildren(...list.map((r) => story(r, again)));
    const sum = (status) => units(list.filter((r) => r.status === status).reduce((n, r) => n + r.lines.reduce((m, l) => m + l.quantity, 0), 0));
    const cut = list.some((r) => r.cut) ? ` There are more than ${MOST}: these are the oldest.` : '';
    text(found, !list.length ? `Nothing is known here by ${who}. That does not mean that there was no such order: look in the shop.`
      : partly ? `Nothing is called ${who}, but these have it in their names.${cut}` : `In ${units(list.length, 'order')}: ${sum('reserved')} held, ${sum('confirmed')} bought.${cut}`);
    if (!partly) people.replaceChildren(...await buyers(list, again));
  };
  const again = () => attempt(button, look, (message) => text(found, message));
  if (asked) again();
  return {
    title: 'Find', sku: live.sku,
    update(m) {
      text(known, `For ${duration(1000 * m.cluster.retention_seconds)} after its end an order is found by its number too. After that one that expired or was canceled is forgotten; one that was paid is found by its buyer’s whole name or its reservation, for as long as it can be returned. Requests that were refused are not kept.`);
    },
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Find a buyer')), el('form.search', {onsubmit(event) { event.preventDefault(); again(); }}, input, button), found, known, people, stories, preorders()),
  };
}

// story is what became of a reservation. Not each step has a time that is kept.
function story(r, again) {
  const [end, expires] = [Date.parse(r.ended_at), Date.parse(r.expires_at)];
  const sold = r.status === 'confirmed';
  const steps = [
    [r.created_at, r.status === 'waiting' ? 'On the waiting list' : sold && end === expires ? 'Held' : `Held until ${stamp(r.expires_at)}`, r.revision ? ', and changed since' : ''],
    r.status === 'expired' && [r.ended_at, el('b', {}, 'Expired: it was not paid by then.'), ' Its units went back on sale. If the customer was charged, the shop did not confirm it, or only when the units were gone.'],
    r.status === 'canceled' && [r.ended_at, el('b', {}, 'Canceled.'), ' Its units went back on sale.'],
    sold && [r.ended_at, el('b', {}, end > expires ? 'Paid after the hold was over, and sold all the same' : 'Paid')],
    r.ready_at && [r.ready_at, 'Its last unit came in'], r.backordered && [null, 'Not there yet: ', ...lines(r.backordered)],
    r.shipped && [null, el('b', {}, 'Shipped: '), ...lines(r.shipped)], r.returned && [null, el('b', {}, 'Returned or exchanged: '), ...lines(r.returned)],
    sold && !r.shipped && r.lines.some((l) => l.quantity) && [null, 'Nobody has told that it was shipped'],
  ].filter(Boolean);
  const free = r.status === 'reserved' && expires > Date.now() ? el('button.as-admin', {onclick: () => release(r, r.lines[0].sku, again)}, 'Free') : null;
  return el('section.story', {}, el('h2', {}, r.reference ?? r.id), el('p', {}, ...lines(r.lines), ' ', el('span.note', {}, [r.buyer_id, r.reference && r.id].filter(Boolean).join(' · ')), ' ', free),
    el('ol', {}, ...steps.map(([at, ...what]) => el('li', {}, el('span.note', {}, at ? stamp(at) : 'later'), el('span', {}, ...what)))));
}

// buyers shows what is left of their limits, and what can be done for them.
function buyers(list, again) {
  return Promise.all([...Map.groupBy(list.filter((r) => r.buyer_id), (r) => r.buyer_id)].slice(0, LIMITS).map(async ([buyer, all]) => {
    const path = (sku) => skuPath(sku, `/buyers/${encodeURIComponent(buyer)}`);
    const skus = [...new Set(all.flatMap((r) => r.lines.map((l) => l.sku)))].slice(0, LIMITS);
    const limits = (await Promise.allSettled(skus.map((sku) => json('GET', path(sku))))).map((a) => a.value).filter((l) => l?.max_per_buyer);
    const allow = (l) => ask({
      title: `Let ${buyer} buy more?`, send: 'Allow it', text: `What ${buyer} has of ${l.sku} counts no more: up to ${units(l.max_per_buyer)} can be bought on top. The limit of others stays.`,
      async done() { await request('DELETE', path(l.sku)); say(`${buyer} can buy ${count(l.max_per_buyer)} more.`); again(); },
    });
    const forget = () => ask({
      title: `Forget ${buyer}?`, send: 'Forget for good', text: 'Its orders stay, without a buyer, and its limits begin anew. This can’t be taken back.',
      async done() {
        if (all.some((r) => r.status === 'reserved')) throw new Error('This buyer still holds units: free them first.');
        const {silent} = await json('POST', 'v1/buyers/erase', {body: {buyer_id: buyer}});
        if (silent.length) throw new Error(`The orders have no buyer any more. But ${silent.join(', ')} did not answer, whose diary may have the name: press again when all nodes are there.`);
        say('The buyer is forgotten.');
        again();
      },
    });
    return el('section.story', {}, el('p.actions', {}, el('b', {}, buyer), el('button.as-admin', {onclick: forget}, 'Forget')), ...limits.map((l) => el('p.actions', {}, el('a', {href: skuLink(l.sku)}, l.sku),
      `${count(l.counted)} of ${count(l.max_per_buyer)} used, ${count(Math.max(0, l.max_per_buyer - l.counted))} left`, l.counted ? el('button.as-admin', {onclick: () => allow(l)}, 'Allow more') : null)));
  }));
}

// release gives the units of a reservation back, after a question.
export const release = (r, sku, done) => ask({
  title: 'Free these units?', text: `${r.buyer_id || 'The buyer'} loses the reservation ${r.id}, and others can buy its units.`, send: 'Free them',
  fields: [field('Reason', {name: 'reason', required: true, maxLength: 255}, 'It is kept in the diary, also when the buyer is forgotten: leave names out.')],
  done: async (body) => {
    await json('POST', skuPath(sku, `/reservations/${r.id}/release`), {body});
    say('The units are for sale again.');
    done();
  },
});

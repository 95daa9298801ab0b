// What somebody holds and has bought, in all SKUs: for those who answer the phone.
import {ask, attempt, duration, el, field, json, keyed, say, skuPath, stamp, text, units} from './ui.js';
import {live} from './live.js';
import {lines, preorders} from './preorders.js';

const states = {reserved: 'held', confirmed: 'bought', canceled: 'canceled', expired: 'expired', waiting: 'on the waiting list'};

export function find(asked = '') {
  const rows = el('tbody');
  const found = el('p.note', {role: 'status'}, 'Type what the customer can tell you.');
  const table = el('table', {hidden: true}, el('thead', {}, el('tr', {}, ...['When', 'State', 'What', 'Buyer', 'Order'].map((t) => el('th', {scope: 'col'}, t)), el('td'))), rows);
  const button = el('button.main', {}, 'Find');
  const input = el('input', {type: 'search', name: 'who', value: asked, required: true, maxLength: 255, size: 28, ariaLabel: 'Buyer, order or reservation', placeholder: 'Buyer, order or reservation'});
  const look = async () => {
    const who = input.value.trim();
    if (!who) return;
    history.replaceState(null, '', `#/find/${encodeURIComponent(who)}`);
    const asks = ['buyer', 'reference', 'key'].map((by) => json('GET', `v1/reservations?${new URLSearchParams({[by]: who, limit: 200})}`).then((page) => page.data));
    if (/^r-[0-9a-z]+$/.test(who)) asks.push(json('GET', `v1/reservations/${who}`).then((r) => [r]));
    const answers = await Promise.allSettled(asks);
    const all = new Map(answers.flatMap((a) => a.value ?? []).map((r) => [r.id, r]));
    if (answers.every((a) => a.status === 'rejected')) throw answers[0].reason;
    const list = [...all.values()].sort((a, b) => b.created_at.localeCompare(a.created_at));
    keyed(rows, list, (r) => r.id + r.status + JSON.stringify(r.lines), (r) => row(r, look));
    table.hidden = !list.length;
    const sum = (status) => units(list.filter((r) => r.status === status).reduce((n, r) => n + r.lines.reduce((m, l) => m + l.quantity, 0), 0));
    text(found, list.length ? `${sum('reserved')} held, ${sum('confirmed')} bought lately.` : `Nobody called ${who} holds anything or has bought lately, and there is no such order or reservation.`);
  };
  const form = el('form.search', {onsubmit(event) { event.preventDefault(); attempt(button, look, (message) => text(found, message)); }}, input, button);
  if (asked) attempt(button, look, (message) => text(found, message));
  return {
    title: 'Find', sku: live.sku, update() {},
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Find a buyer')), form, found, el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Reservations'}, table), preorders()),
  };
}

function row(r, again) {
  const left = Date.parse(r.expires_at) - Date.now();
  const held = r.status === 'reserved' && left > 0;
  const free = el('button', {onclick: () => release(r, r.lines[0].sku, again)}, 'Free');
  return {element: el('tr', {}, el('td', {}, stamp(r.created_at)), el('td', {}, held ? `held for ${duration(left)}` : states[r.status], r.backordered ? ', not there yet' : ''),
    el('td', {}, ...lines(r.lines), ...(r.returned ? [el('div.note', {}, 'returned or exchanged: ', ...lines(r.returned))] : [])),
    el('td', {}, r.buyer_id ?? '–'), el('td', {}, r.reference ?? '–'), el('td', {}, held ? free : ''))};
}

// release gives the units of a reservation back, after a question.
export const release = (r, sku, done) => ask({
  title: 'Free these units?', text: `${r.buyer_id || 'The buyer'} loses the reservation ${r.id}, and others can buy its units.`, send: 'Free them',
  fields: [field('Reason', {name: 'reason', required: true, maxLength: 255}, 'It is kept in the diary.')],
  done: async (body) => {
    await json('POST', skuPath(sku, `/reservations/${r.id}/release`), {body});
    say('The units are for sale again.');
    done();
  },
});

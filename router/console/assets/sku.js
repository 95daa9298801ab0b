// One SKU: what is left, where its units are, its rules, and what buyers hold.
import {ask, attempt, count, duration, el, field, json, keyed, newKey, say, skuLink, skuPath, stamp, text, units, when} from './ui.js';
import {buttons, single} from './actions.js';
import {link} from './after.js';
import {bucketsPanel, placeBuckets} from './buckets.js';
import {askForNextDrop} from './drop-dialog.js';
import {release} from './find.js';
import {groupSaleLink} from './limit-group.js';
import {entryCount, nextDropButtons} from './next-drop.js';
import {withAllow} from './objections.js';
import {askWhetherToClear, confirmApartFromWaitlist} from './old-waitlist.js';
import {askOnObjection, checkChange, confirmCheck} from './opening.js';
import {policyInputs, policyPatch, policyRows} from './policy.js';
import {preorders} from './preorders.js';
import {serverNow} from './server-clock.js';
import {skuChanges} from './sku-changes.js';
import {skuOrders} from './sku-orders.js';
import {curve, hero} from './stock.js';
import {onWall} from './wall.js';

export function sku(name) {
  const act = buttons(['Restock', 'Limit', 'Drop'], ['Shipped', 'Delete']);
  act.more.classList.add('as-stock');
  const top = hero(el('h1', {}, name), act.element);
  const lastCount = el('p.note.last-count');
  top.element.append(lastCount);
  const through = curve();
  const shards = bucketsPanel();
  const rules = policy(name);
  const made = components();
  const missing = el('p.empty', {}, 'Loading…');
  const groupLink = el('a');
  const group = el('span', {}, ' · ', groupLink);
  const figure = el('section.figure', {}, el('h2', {}, 'Sell-through'), through.element, el('p', {}, el('a', {href: link(name)}, 'View sale report'), ' · ', el('a', {href: onWall([name])}, 'Open wallboard'), group));
  const preordered = preorders(name);
  const changes = skuChanges(name);
  const open = el('div.reservations', {}, skuOrders(name), held(name).element, preordered.element);
  const sales = el('div.wide-and-side', {}, made.element, figure, rules.element);
  const there = el('div', {hidden: true}, top.element, sales, changes.element, open);
  return {
    title: name, sku: name, element: el('div', {}, there, missing),
    update(m) {
      if (m.scope) return; // The update was meant for the Sale page.
      if (m.sku?.sku !== name) {
        if (m.name === name) text(missing, m.uncounted ? `Stock levels for ${name} are unavailable because ${m.uncounted}.` : `SKU ${name} was not found.`);
        return;
      }
      missing.hidden = !(there.hidden = false);
      for (const part of [figure, open]) part.hidden = Boolean(m.sku.components);
      if (m.sku.backordered) preordered.element.hidden = false;
      else if (m.sku.backorder_limit || m.sku.expected_at || m.sku.short) preordered.reveal();
      [top, made, through, rules].forEach((part) => { part.update(m.sku); });
      act.update(single(m.sku));
      lastCount.hidden = !m.sku.last_counted_at;
      if (m.sku.last_counted_at) text(lastCount, `Last counted on ${when(m.sku.last_counted_at)}.`);
      placeBuckets(shards.element, sales, m.demo);
      shards.update(m);
      group.hidden = !m.sku.limit_group;
      groupLink.href = groupSaleLink(m.sku.limit_group ?? '');
      text(groupLink, `Follow the limit group ${m.sku.limit_group ?? ''}`);
    },
    close() { through.close(); changes.close(); },
  };
}

// components shows what a SKU consists of that has no stock of its own.
function components() {
  const list = el('ul');
  const element = el('section', {}, el('h2', {}, 'Bundle components'), list,
    el('p.note', {}, 'A bundle has no stock of its own. Restock, limit and ship its components instead.'));
  return {element, update(sku) {
    element.hidden = !sku.components;
    keyed(list, sku.components ?? [], (c) => c.sku, (c) => {
      const number = el('b');
      return {element: el('li', {}, number, ' ', el('a', {href: skuLink(c.sku)}, c.sku)), update: (now) => text(number, count(now.quantity))};
    });
  }};
}

// policy shows the rules of a sale, and what can be done with it.
function policy(name) {
  const list = el('dl.policy');
  let now;
  const edit = el('button.as-staff', {onclick: () => ask(rules(name, now))}, 'Edit policy');
  const nextDrop = nextDropButtons();
  return {element: el('section', {}, el('h2', {}, 'Policy'), list, el('p.actions', {}, edit, ...nextDrop.elements)), update(sku) {
    now = sku;
    nextDrop.update(sku);
    const rows = policyRows(sku);
    if (sku.waiting) rows.push(['Waitlist', entryCount(sku.waiting)]);
    if (sku.backordered) rows.push(['Backordered', count(sku.backordered)]);
    for (const b of sku.borrowed ?? []) rows.push([`Allocated from ${b.from}`, `${units(b.quantity)} until ${when(b.back_at)}`]);
    keyed(list, rows, ([key]) => key, ([key]) => {
      const value = el('dd');
      return {element: el('div', {}, el('dt', {}, key), value), update: ([, v]) => text(value, v)};
    });
  }};
}

// rules is the dialog that changes them. Nobody's change is lost: the version must be the one that was shown.
function rules(name, shown) {
  let sku = shown;
  const productName = () => (typeof sku.metadata?.name === 'string' ? sku.metadata.name : '');
  const keys = new Map(); // Saving the same values again is a retry, and other values are another change.
  let mayBeSaved = false; // An earlier attempt has an unknown outcome.

  // save sends a patch, and returns the new SKU.
  async function save(body, allowed) {
    const change = JSON.stringify(body);
    if (!keys.has(change)) keys.set(change, newKey());
    const headers = {'If-Match': `"${sku.version}"`, 'Idempotency-Key': keys.get(change)};
    const send = (allow) => json('PATCH', withAllow(skuPath(name), allow), {headers, body});
    const saved = await askOnObjection(send, allowed).catch((error) => {
      // The cluster would replay a rejection, even after its cause has gone.
      if (error.problem?.status === 409) keys.delete(change);
      mayBeSaved ||= error.isOutcomeUnknown;
      if (error.code !== 'precondition-failed') throw error;
      if (mayBeSaved) throw new Error('An earlier attempt may have saved the policy, and the SKU has changed since. Click “Cancel”, and check the policy.');
      throw new Error('Nothing was saved, because the SKU has changed since you opened this dialog. Click “Cancel”, and edit the policy again.');
    });
    dispatchEvent(new Event('changed'));
    return saved;
  }

  // continueWithDrop saves everything except the schedule, which becomes that of “Next drop”.
  async function continueWithDrop(patch) {
    const {sale_starts_at: _start, sale_ends_at: _end, draw_seconds: _draw, ...others} = patch;
    if (Object.keys(others).length > 0) {
      const {metadata: _metadata, ...checked} = others; // The check takes only a policy.
      sku = await save(others, await confirmCheck(await checkChange({skus: [name], rules: checked})));
      keys.clear();
      say('Policy saved, apart from the start, the end and the draw.');
    }
    await askForNextDrop([name], {rules: {...sku, ...patch}});
  }

  return {
    title: `Edit policy for ${name}`, send: 'Save', text: 'Leave a field empty to remove its limit or date.',
    fields: [el('div.pairs', {}, ...policyInputs(sku), field('Product name', {name: 'name', maxLength: 200, value: productName()}))],
    async done(values) {
      const body = policyPatch(sku, values);
      const check = await checkChange({skus: [name], rules: body});
      if (values.name !== productName()) body.metadata = {name: values.name.trim() || null};
      const offersDrop = Boolean(check.old_waitlist) && !check.emergency;
      if (offersDrop && await askWhetherToClear(check)) {
        await continueWithDrop(body);
        return;
      }
      const {warning} = await save(body, await (offersDrop ? confirmApartFromWaitlist(check) : confirmCheck(check)));
      if (warning && check.emergency) say(`Policy saved. ${warning}`, true);
      else say('Policy saved.');
    },
  };
}

// held finds what buyers hold, and gives it back.
function held(name) {
  const rows = el('tbody');
  const found = el('p.note', {role: 'status'});
  const table = el('table', {hidden: true}, el('caption.hidden-text', {}, `Open reservations for ${name}`),
    el('thead', {}, el('tr', {}, ...['Created', 'Expires in', 'Buyer', 'Units', 'Reference'].map((t) => el('th', {scope: 'col'}, t)), el('td'))), rows);
  const more = el('button', {hidden: true, type: 'button', onclick: () => attempt(more, () => find(more.cursor))}, 'Show more');
  const search = el('button.main', {}, 'Search');
  const form = el('form.search', {onsubmit(event) { event.preventDefault(); attempt(search, () => find()); }},
    field('Buyer ID', {name: 'buyer', maxLength: 128}), search,
    el('details', {}, el('summary', {}, 'More filters'), field('Idempotency key', {name: 'key', maxLength: 128}, 'If the reservation has a buyer ID, enter that too.'), field('Older than (seconds)', {name: 'older_than', type: 'number', min: 0})));
  const find = async (cursor = '') => {
    const query = new URLSearchParams({limit: 25});
    for (const [key, value] of new FormData(form)) if (value) query.set(key, value);
    if (cursor) query.set('cursor', cursor); else rows.replaceChildren();
    const page = await json('GET', `${skuPath(name, '/reservations')}?${query}`);
    rows.append(...page.data.map((r) => row(name, r)));
    more.cursor = page.next_cursor;
    more.hidden = !page.next_cursor;
    table.hidden = !rows.children.length;
    text(found, rows.children.length ? `${units(rows.children.length, 'open reservation')}, oldest first.` : 'No open reservations found.');
  };
  return {element: el('section', {}, el('h2', {}, 'Open reservations'), form, found, el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Open reservations'}, table), more)};
}

function row(name, r) {
  const free = el('button.as-staff', {onclick: () => release(r, name, () => free.replaceWith('Released'))}, 'Release');
  const left = Date.parse(r.expires_at) - serverNow();
  const here = r.lines.filter((l) => l.sku === name).reduce((n, l) => n + l.quantity, 0);
  return el('tr', {}, el('td', {}, stamp(r.created_at)), el('td', {}, left > 1000 ? duration(1000 * Math.round(left / 1000)) : 'now'),
    el('td', {}, r.buyer_id ?? '–'), el('td', {}, count(here)), el('td', {}, r.reference ?? '–'), el('td', {}, free));
}

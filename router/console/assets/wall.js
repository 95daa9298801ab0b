// For a screen on the wall: some SKUs, as large as they fit, and nothing to click.
import {attempt, availableText, clock, count, el, isTracked, json, keyed, newKey, say, soon, text, units} from './ui.js';
import {withParameters} from './address.js';
import {SALE_STATUS, saleStatus} from './badges.js';
import {lastTurn} from './draw.js';
import {findGroup} from './limit-group.js';
import {serverNow} from './server-clock.js';
import {bar} from './stock.js';
import {live} from './live.js';

const EVERY = 2000; // milliseconds from an answer to the next question
const TURN = 10_000; // after which the next page is shown
const OLD = 3 * EVERY;

export const MAX_WALL_SKUS = 1000; // the limit of POST /v1/stock

// These are the pixels that a tile needs. Tiles are compact if the large ones don't fit on one page.
const LARGE_TILE = {width: 380, height: 280};
const COMPACT_TILE = {width: 280, height: 200};

const readInTime = (path, parameters) => json('GET', withParameters(path, parameters), {signal: AbortSignal.timeout(TURN)});

// wall shows the named SKUs, or those of a limit group.
export function wall(names, groupName = '') {
  const asked = names.filter(Boolean).slice(0, MAX_WALL_SKUS);
  let [skus, group] = [asked, null];
  const maxRows = new Map(); // for each layout that has overflowed the window, because long names take several lines
  const heading = el('h1.wall-group', {hidden: true});
  const tiles = el('div.tiles');
  const status = el('span.note', {}, 'Loading…');
  const full = el('button', {onclick: () => document.documentElement.requestFullscreen()}, 'Full screen');
  const began = performance.now();
  let [known, read, timer] = [new Map(), 0, 0];
  const show = () => {
    if (!read) return;
    heading.hidden = !group;
    if (group) text(heading, describeTotal(group, skus.map((sku) => known.get(sku)).filter(Boolean)));
    const gridOf = (tile) => {
      const height = innerHeight - Math.round(tiles.offsetTop);
      const layout = `${tile.width} ${tiles.clientWidth} ${height}`;
      const rows = Math.min(Math.floor((height - 100) / tile.height), maxRows.get(layout) ?? Infinity);
      return {layout, columns: Math.max(1, Math.floor(tiles.clientWidth / tile.width)), rows: Math.max(1, rows)};
    };
    const large = gridOf(LARGE_TILE);
    const isCompact = skus.length > large.columns * large.rows;
    const {layout, columns, rows} = isCompact ? gridOf(COMPACT_TILE) : large;
    const fit = columns * rows;
    tiles.classList.toggle('compact', isCompact);
    const pages = Math.ceil(skus.length / fit);
    const page = Math.floor((performance.now() - began) / TURN) % pages;
    const some = skus.slice(page * fit, (page + 1) * fit).map((sku) => known.get(sku) ?? {sku, missing: true});
    const old = serverNow() - read > OLD;
    tiles.classList.toggle('dim', old);
    status.className = old ? 'bad' : 'note';
    text(status, `${old ? 'Out of date. Last updated' : 'Updated'} ${clock(read)}${pages > 1 ? ` · page ${page + 1} of ${pages}` : ''}`);
    tiles.style.setProperty('--length', Math.max(3, ...some.filter(isTracked).map((s) => availableText(s).length))); // all numbers are of one size
    tiles.style.setProperty('--columns', Math.min(columns, skus.length));
    tiles.style.setProperty('--rows', Math.ceil(Math.min(fit, skus.length) / columns));
    keyed(tiles, some, (s) => s.sku, ({sku}) => {
      const [name, left, state, b] = [el('small'), el('b.number'), el('p'), bar()];
      const caption = el('span.of');
      return {element: el('section', {}, el('h1', {}, sku, name), left, caption, b.element, state), update(s) {
        text(name, typeof s.metadata?.name === 'string' ? ` ${s.metadata.name}` : '');
        text(left, s.missing ? '–' : availableText(s));
        left.classList.toggle('untracked', !isTracked(s));
        text(caption, captionOf(s));
        b.element.hidden = !isTracked(s);
        if (!s.missing) b.update(s);
        text(state, stateOf(s));
      }};
    });
    const shownRows = Math.ceil(some.length / columns);
    if (shownRows > 1 && document.documentElement.scrollHeight > innerHeight) {
      maxRows.set(layout, shownRows - 1);
      show();
    }
  };
  // readMembers returns the SKUs of the group. If the lookup fails, it returns those of the last lookup.
  const readMembers = async () => {
    try {
      group = await findGroup(readInTime, groupName) ?? group;
    } catch (error) {
      if (!group) throw error;
    }
    if (!group) throw new Error(`Limit group ${groupName} was not found.`);
    return group.data.map((s) => s.sku);
  };
  const refresh = async () => {
    try {
      const wanted = groupName ? await readMembers() : asked;
      const {data} = await json('POST', 'v1/stock', {body: {skus: wanted}, signal: AbortSignal.timeout(TURN)});
      [known, read] = [new Map(data.map((s) => [s.sku, s])), serverNow()];
      skus = wanted;
    } catch (error) { if (!read) text(status, error.message); } // else the age tells
    show();
    if (timer !== null) timer = setTimeout(refresh, EVERY);
  };
  // Without tokens every link can do everything.
  const pass = el('button.as-admin', {hidden: !sessionStorage.getItem('token'), onclick: () => attempt(pass, async () => {
    pass.replaceWith(el('input', {value: await reading(), readOnly: true, ariaLabel: 'Read-only link', onfocus(event) { event.target.select(); }}));
    say('Link created. It shows stock levels, but no buyers or orders.');
  })}, 'Create read-only link');
  document.body.classList.add('wall');
  refresh();
  const again = setInterval(show, 1000);
  return {title: 'Wallboard', sku: live.sku, element: el('div', {}, heading, tiles, el('p.actions', {}, status, full, pass, el('a', {href: '#/skus'}, 'Back to SKUs'))), update() {}, close() { clearInterval(again); clearTimeout(timer); timer = null; document.body.classList.remove('wall'); }};
}

// describeTotal returns the heading for the SKUs of a limit group.
function describeTotal({name, size, truncated}, skus) {
  const subject = truncated ? `Part of ${name} (${units(size, 'SKU')})` : name;
  const members = skus.filter((s) => s.limit_group === name && isTracked(s));
  const sum = (field) => count(members.reduce((total, s) => total + s[field], 0));
  return members.length ? `${subject}: ${sum('available')} available, ${sum('reserved')} reserved, ${sum('committed')} sold but not shipped` : subject;
}

// captionOf says what the large number counts.
function captionOf(s) {
  if (s.missing || !isTracked(s)) return '';
  return s.backorder_limit ? 'available including pre-orders' : 'available';
}

// stateOf is the line below a number.
function stateOf(s) {
  const gone = live.moment?.busy.find((b) => b.sku === s.sku)?.gone_at;
  if (s.missing) return 'SKU not found';
  const status = saleStatus(s);
  if (status === SALE_STATUS.scheduled) return `${s.draw_seconds ? 'Draw' : 'Sale'} starts ${soon(s.sale_starts_at)}`;
  if (status === SALE_STATUS.drawing) return `${count(s.committed)} sold but not shipped, draw ends ${soon(lastTurn(s))}`;
  if (status === SALE_STATUS.ended) return `Sale ended ${soon(s.sale_ends_at)}`;
  return status === SALE_STATUS.onSale ? `${count(s.committed)} sold but not shipped, ${gone ? `sells out around ${soon(gone)}` : `${count(s.reserved)} reserved`}` : status.label;
}

// onWall leads to this page with some SKUs.
export const onWall = (skus) => `#/wall/${skus.map(encodeURIComponent).join('/')}`;

// reading is the address of this page with a token of its own, which has the role monitor.
async function reading() {
  if (!crypto.subtle) throw new Error('Can’t create the link because the browser requires HTTPS to generate a token. Ask your operator for a token with the monitor role, and sign in with that token instead.');
  const name = `wall-${newKey().slice(0, 6)}`;
  const secret = `stk_${name}_${newKey()}${newKey()}`;
  const sum = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(secret)));
  await json('PUT', `v1/cluster/tokens/${name}`, {body: {role: 'monitor', sha256: Array.from(sum, (b) => b.toString(16).padStart(2, '0')).join('')}});
  return `${location.href}?token=${secret}`;
}

// For a screen on the wall: some SKUs, as large as they fit, and nothing to click.
import {attempt, count, el, json, keyed, newKey, say, skuPath, text} from './ui.js';
import {bar} from './stock.js';
import {live} from './live.js';

const EVERY = 2000; // milliseconds

export function wall(names) {
  const skus = names.split('/').filter(Boolean).map((n) => { try { return decodeURIComponent(n); } catch { return n; } });
  const tiles = el('div.tiles');
  const full = el('button', {onclick: () => document.documentElement.requestFullscreen()}, 'Full screen');
  const refresh = async () => {
    const all = await Promise.all(skus.map((sku) => json('GET', skuPath(sku)).catch(() => ({sku, missing: true}))));
    tiles.style.setProperty('--length', Math.max(3, ...all.map((s) => count(s.available ?? 0).length))); // all numbers are of one size
    tiles.style.setProperty('--rows', Math.ceil(skus.length / getComputedStyle(tiles).gridTemplateColumns.split(' ').length));
    keyed(tiles, all, (s) => s.sku, ({sku}) => {
      const [left, state, b] = [el('b.number'), el('p'), bar()];
      return {element: el('section', {}, el('h1', {}, sku), left, b.element, state), update(s) {
        if (s.missing) { text(state, 'can’t be counted now'); return; }
        text(left, count(s.available));
        b.update(s);
        text(state, s.paused || live.moment?.cluster.sales_stopped ? 'Paused' : s.available ? `${count(s.committed)} sold, ${count(s.reserved)} held` : 'Sold out');
      }};
    });
  };
  // Without tokens every link can do everything.
  const pass = el('button', {hidden: !sessionStorage.getItem('token'), onclick: () => attempt(pass, async () => {
    pass.replaceWith(el('input', {value: await reading(), readOnly: true, ariaLabel: 'The link', onfocus(event) { event.target.select(); }}));
    say('Whoever has the link sees this page and changes nothing.');
  })}, 'A link that only reads');
  document.body.classList.add('wall');
  refresh();
  const again = setInterval(refresh, EVERY);
  return {title: 'Wall', sku: live.sku, element: el('div', {}, tiles, el('p.actions', {}, full, pass, el('a', {href: '#/skus'}, 'Back'))), update() {}, close() { clearInterval(again); document.body.classList.remove('wall'); }};
}

// onWall leads to this page with some SKUs.
export const onWall = (skus) => `#/wall/${skus.map(encodeURIComponent).join('/')}`;

// reading is the address of this page with a token of its own, which has the role read.
async function reading() {
  if (!crypto.subtle) throw new Error('The browser makes tokens only over TLS: make one with stockade token make wall --role read.');
  const name = `wall-${newKey().slice(0, 6)}`;
  const secret = `stk_${name}_${newKey()}${newKey()}`;
  const sum = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(secret)));
  await json('PUT', `v1/cluster/tokens/${name}`, {body: {role: 'read', sha256: Array.from(sum, (b) => b.toString(16).padStart(2, '0')).join('')}});
  return `${location.href}?token=${secret}`;
}

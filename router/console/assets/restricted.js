// The page that a token with a SKU prefix, or with the role monitor, gets instead of the pages that need all of the cluster's data.
import {el, field, text} from './ui.js';
import {live} from './live.js';
import {pageReader, repeatWhileVisible} from './page-reads.js';
import {MAX_WALL_SKUS, onWall} from './wall.js';

const LIST_INTERVAL_MS = 10_000;

// wallboardForm opens the wallboard of a typed SKU. It suggests no names, because a shared link must not reveal the catalog.
function wallboardForm() {
  const open = (event) => {
    event.preventDefault();
    location.hash = onWall([event.target.elements.sku.value.trim()]);
  };
  return el('form.search', {onsubmit: open},
    field('SKU', {name: 'sku', required: true, pattern: '.*\\S.*', title: 'The exact name of a SKU', autocomplete: 'off'}),
    el('button.main', {}, 'Open wallboard'));
}

export function restricted() {
  const [reason, needed] = live.isRestricted
    ? ['Your token is restricted to SKUs with a certain prefix, so it can open only a wallboard of those SKUs.', 'without a SKU prefix']
    : ['Your token has the role monitor, which can open only wallboards.', 'with the role read'];
  const link = el('a');
  const offer = el('p', {hidden: true}, link);
  const element = el('div.empty', {},
    el('h1', {}, 'This token cannot use the console'),
    el('p', {}, reason),
    wallboardForm(),
    offer,
    el('p', {}, `For the other pages, ask your operator for a token ${needed}. Then click `, el('b', {}, 'Sign out'),
      ', and sign in with the new token.'));

  function offerWallboard(skus, subject) {
    offer.hidden = skus.length === 0;
    link.href = onWall(skus);
    text(link, `Open the wallboard of ${subject}`);
  }

  const read = pageReader();
  async function offerOwnSKUs() {
    const view = await read('console/restricted', {limit: MAX_WALL_SKUS}).catch(() => null); // The next read tries again.
    if (view) offerWallboard(view.skus, view.skus.length < MAX_WALL_SKUS ? 'your SKUs' : 'your first 1,000 SKUs');
  }

  if (live.isRestricted) repeatWhileVisible(LIST_INTERVAL_MS, offerOwnSKUs);
  const update = (moment) => offerWallboard(moment.busy.map(({sku}) => sku).sort(), 'the SKUs that are selling now');
  return {title: 'Restricted token', sku: live.sku, element, update};
}

// The page that a token with a SKU prefix, or with the role monitor, gets instead of the pages that need all of the cluster's data.
import {el} from './ui.js';
import {live} from './live.js';

export function restricted() {
  const [reason, needed] = live.isRestricted
    ? ['Your token is restricted to SKUs with a certain prefix, but the console needs access to all SKUs.', 'without a SKU prefix']
    : ['Your token has the role monitor, which can open only wallboards.', 'with the role read'];
  const element = el('div.empty', {},
    el('h1', {}, 'This token cannot use the console'),
    el('p', {}, reason),
    el('p', {}, `Ask your operator for a token ${needed}. Then click `, el('b', {}, 'Sign out'),
      ', and sign in with the new token.'));
  return {title: 'Restricted token', sku: live.sku, element, update() {}};
}

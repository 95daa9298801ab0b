// The page that a token with a SKU prefix gets instead of the pages that need the whole cluster's data.
import {el} from './ui.js';
import {live} from './live.js';

export function restricted() {
  const element = el('div.empty', {},
    el('h1', {}, 'This token cannot use the console'),
    el('p', {}, 'Your token is restricted to SKUs with a certain prefix, but the console needs access to all SKUs.'),
    el('p', {}, 'Ask your operator for a token without a SKU prefix. Then click ', el('b', {}, 'Sign out'),
      ', and sign in with the new token.'));
  return {title: 'Restricted token', sku: live.sku, element, update() {}};
}

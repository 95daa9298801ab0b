// @ts-check
// The page that replaces the shop's data while the server rejects the token, or requires one.
import {askToken, el} from './ui.js';
import {live} from './live.js';

// A dialog can show the same data as the page, such as a buyer's ID.
addEventListener('unauthorized', () => {
  for (const dialog of document.querySelectorAll('dialog')) {
    if (dialog.id !== 'token') dialog.close();
  }
});

export function signedOut() {
  const element = el('div.empty', {},
    el('h1', {}, 'You are not signed in'),
    el('p', {}, 'This page needs a valid API token. If yours has expired or was revoked, ask your operator for a new one.'),
    el('p', {}, el('button.main', {onclick: () => askToken('', true)}, 'Sign in')));
  return {title: 'Not signed in', sku: live.sku, element, update() {}};
}

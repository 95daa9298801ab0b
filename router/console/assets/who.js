// Who looks at the page, and what that one may do. A button says by a class which role it needs.
import {askToken, el, text} from './ui.js';

const ROLES = ['read', 'sell', 'stock', 'admin'];
let role = 'admin'; // of everybody, where no token is needed

const name = el('span.note');
const leave = el('button', {onclick() { sessionStorage.removeItem('token'); location.reload(); }}, 'Sign out');
const signed = el('p.actions', {hidden: true}, name, leave);
const enter = document.getElementById('sign-in');
enter.after(signed);
enter.addEventListener('click', () => askToken('', true));

// showViewer shows the token of the stream.
export function showViewer(/** @type {{name: string, role: string} | undefined} */ viewer) {
  role = viewer?.role ?? 'admin';
  document.body.dataset.role = role;
  [signed.hidden, enter.hidden] = [!viewer, true];
  if (viewer) text(name, `Signed in as ${viewer.name} (${role})`);
}

// Who presses what the role can't use is asked for another token first, and not after a form was filled in.
document.addEventListener('click', async (event) => {
  const button = event.target.closest('button.as-admin, button.as-stock');
  const needs = button?.matches('.as-admin') ? 'admin' : 'stock';
  if (!button || ROLES.indexOf(role) >= ROLES.indexOf(needs)) return;
  event.stopPropagation();
  event.preventDefault();
  await askToken(`This action requires the ${needs} role. Your token has the ${role} role.`, true);
}, true);

// Who looks at the page, and what that one may do. A button says by a class which role it needs, and is hidden from other roles.
import {askToken, el, text} from './ui.js';

const ROLES = ['monitor', 'read', 'sell', 'stock', 'staff', 'admin'];
let role = sessionStorage.getItem('role') ?? 'admin'; // remembered, so that a reload does not show other roles' buttons for a moment
document.body.dataset.role = role;

const name = el('span.note');
const leave = el('button', {onclick() { sessionStorage.clear(); location.reload(); }}, 'Sign out');
const signed = el('p.actions.viewer', {hidden: true}, name, leave);
const enter = document.getElementById('sign-in');
enter.after(signed);
enter.addEventListener('click', () => askToken('', true));

// showViewer shows the token of the stream.
export function showViewer(/** @type {{name: string, role: string} | undefined} */ viewer) {
  role = viewer?.role ?? 'admin';
  document.body.dataset.role = role;
  sessionStorage.setItem('role', role);
  [signed.hidden, enter.hidden] = [!viewer, true];
  if (viewer) text(name, `Signed in as ${viewer.name} (${role})`);
}

// showUnknownViewer is for the time without a stream, when only the stream could name the token. It offers to sign out of
// a token that the server has not rejected as invalid.
export function showUnknownViewer({needsToken, isRestricted}) {
  enter.hidden = !needsToken;
  signed.hidden = needsToken || !sessionStorage.getItem('token');
  text(name, isRestricted ? 'Signed in with a restricted token' : '');
  if (isRestricted) {
    role = 'read';
    document.body.dataset.role = role;
  }
}

// hasRole reports whether the viewer has a role or a higher one.
export const hasRole = (needed) => ROLES.indexOf(role) >= ROLES.indexOf(needed);

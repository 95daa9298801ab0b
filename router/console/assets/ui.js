// What all pages share: elements, numbers and times as text, and requests.
import {serverNow} from './server-clock.js';
import {prepareMessages} from './server-texts.js';
import {fieldLabel, withAdvice} from './wording.js';

// el makes an element: el('p.note', {title: 'x', onclick: f}, 'text', child).
export function el(name, props = {}, ...children) {
  const [tag, ...classes] = name.split('.');
  const e = document.createElement(tag);
  if (classes.length) e.className = classes.join(' ');
  for (const [key, value] of Object.entries(props)) {
    if (key.startsWith('on')) e.addEventListener(key.slice(2), value);
    else if (key in e && key !== 'list' && key !== 'form') e[key] = value;
    else e.setAttribute(key, value);
  }
  e.append(...children.filter((c) => c !== null && c !== undefined));
  return e;
}

// text changes an element's text only when it is another one: so screen readers and selections
// are left alone.
export function text(e, value) {
  value = String(value);
  if (e.textContent !== value) e.textContent = value;
}

// keyed shows items in a container, one element each. An element stays with its item, and with it
// the focus and what is typed. In a container that lingers the row with the focus stays even without its item.
export function keyed(container, items, key, make) {
  const there = container.kept ??= new Map();
  const wanted = new Set(items.map(key));
  const focus = container.contains(document.activeElement) ? document.activeElement : null;
  for (const [k, row] of there) {
    if (wanted.has(k) || container.lingers && row.element.contains(focus)) continue;
    row.element.remove();
    there.delete(k);
  }
  items.forEach((item, i) => {
    let row = there.get(key(item));
    if (!row) there.set(key(item), row = make(item));
    row.update?.(item);
    if (container.children[i] !== row.element) container.insertBefore(row.element, container.children[i] ?? null);
  });
  if (focus?.isConnected && focus !== document.activeElement) focus.focus({preventScroll: true}); // its row has moved
}

const whole = new Intl.NumberFormat();
const short = new Intl.NumberFormat(undefined, {notation: 'compact'});
const tenth = new Intl.NumberFormat(undefined, {maximumFractionDigits: 1, minimumFractionDigits: 1});

export const count = (n) => whole.format(Math.round(n));
export const brief = (n) => short.format(n); // 24K
export const rate = (n) => (n > 0 && n < 9.95 ? tenth.format(n) : count(n));
export const units = (n, one = 'unit') => `${count(n)} ${one}${n === 1 ? '' : 's'}`;

// joinWithAnd lists names in a sentence, such as "n1, n2 and n3".
export const joinWithAnd = (/** @type {string[]} */ names) => new Intl.ListFormat('en-GB').format(names);

const UNTRACKED_AVAILABLE = 1e9; // what the API reports as the available units of an untracked SKU
export const NOT_TRACKED = 'Not tracked';

// isTracked reports whether Stockade tracks the stock of a SKU. A bundle of untracked SKUs is not marked as
// untracked, but only such a bundle has their nominal availability without any stock or backorder limit.
export function isTracked(sku) {
  const isBundleOfUntracked = sku?.available === UNTRACKED_AVAILABLE && sku.on_hand === 0 && sku.backorder_limit === 0;
  return sku?.tracked !== false && !isBundleOfUntracked;
}

// availableText returns the available units of a SKU as text.
export const availableText = (sku) => (isTracked(sku) ? count(sku.available ?? 0) : NOT_TRACKED);

const DURATION_UNITS = [[86400, (n) => units(n, 'day')], [3600, (n) => `${n} h`], [60, (n) => `${n} min`], [1, (n) => `${n} s`]];

// duration says how long a time in milliseconds is, such as "1 min 30 s". It is exact to the second.
export function duration(ms) {
  if (ms < 10) return `${tenth.format(ms)} ms`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  const s = ms / 1000;
  if (s < 10) return `${Number.isInteger(s) ? s : tenth.format(s)} s`;
  const parts = [];
  let rest = Math.round(s);
  for (const [seconds, format] of DURATION_UNITS) {
    if (rest >= seconds) parts.push(format(Math.floor(rest / seconds)));
    rest %= seconds;
  }
  return parts.join(' ');
}

const [clocks, days] = [new Intl.DateTimeFormat(undefined, {timeStyle: 'medium'}), new Intl.DateTimeFormat(undefined, {day: 'numeric', month: 'short'})];
export const clock = (at) => clocks.format(new Date(at));
const minutes = new Intl.DateTimeFormat(undefined, {timeStyle: 'short'});
export const minute = (/** @type {number | string} */ at) => minutes.format(new Date(at));

// local is a time as a field for times wants it.
export function local(at) {
  const t = new Date(at);
  return new Date(t - 60_000 * t.getTimezoneOffset()).toISOString().slice(0, 19);
}

export const day = (at) => days.format(new Date(at)) + (new Date(at).getFullYear() === new Date(serverNow()).getFullYear() ? '' : ` ${new Date(at).getFullYear()}`);

// when is a time that nobody can misread: with the month in letters, and the zone.
export const when = (at) => moments[Math.sign(new Date(at).getSeconds())].format(new Date(at));
const moments = [undefined, '2-digit'].map((second) => new Intl.DateTimeFormat(undefined, {weekday: 'short', day: 'numeric', month: 'short', year: 'numeric', hour: '2-digit', minute: '2-digit', second, timeZoneName: 'short'}));

// stamp is a time with its day, unless that is today.
export const stamp = (at, time = clock) => (new Date(at).toDateString() === new Date(serverNow()).toDateString() ? '' : `${day(at)}, `) + time(at);

// soon is stamp to the minute.
export const soon = (/** @type {number | string} */ at) => stamp(at, minute);

// download gives the user a file.
export function download(name, content) {
  const link = el('a', {href: URL.createObjectURL(content), download: name});
  link.click();
  URL.revokeObjectURL(link.href);
}

// trouble is what is wrong, since when, and what ends it.
export function trouble(p) {
  const command = p.command && !p.demo ? [p.nodes ? ` On ${joinWithAnd(p.nodes)}: ` : ' ', el('code', {}, p.command)] : [];
  const more = p.runbook && !p.plain ? [' ', el('a', {href: `#/docs/runbooks/${p.runbook}`}, 'Open runbook')] : [];
  return [el('b', {}, p.what), p.since ? ` Since ${stamp(p.since)}.` : '', ` ${p.do}`, ...command, ...more];
}

// say tells what became of something that the user did, as a text or an element. undo takes it back, if that is possible.
let quiet;
export function say(message, bad = false, undo = null, undoLabel = 'Undo') {
  const said = document.getElementById('said');
  const back = undo && el('button', {onclick() { said.className = 'said'; undo(); }}, undoLabel);
  said.replaceChildren(message, ...(back ? [' ', back] : []));
  said.className = bad ? 'said shown bad' : 'said shown';
  clearTimeout(quiet);
  const fade = () => {
    if (said.matches(':hover, :focus-within')) quiet = setTimeout(fade, 1000); // The user is about to use the button.
    else said.className = 'said';
  };
  quiet = setTimeout(fade, bad || undo ? 12000 : 5000);
}

const TRIES = 3; // of a request whose outcome is unknown, each with a time limit of the node's

const READ_ONLY_POST = /^v1\/(stock|bulk\/check)$|[?&]dry_run=/;
const UNKNOWN_OUTCOME = 'so the change may or may not have been applied. Check the result before you try again.';

// lostResponse returns the error for a request that got no complete response from Stockade. cause is the browser's error, if any.
function lostResponse(isWrite, cause) {
  if (['AbortError', 'TimeoutError'].includes(cause?.name)) return cause;
  const message = isWrite ? `Stockade’s response did not arrive, ${UNKNOWN_OUTCOME}` : 'Stockade did not respond. Check your connection, and try again.';
  return Object.assign(new Error(message, {cause}), {isOutcomeUnknown: isWrite});
}

const withShownMessages = (response) => prepareMessages(response, when);

// mayBeTemporary reports whether a status is one with which a server or a proxy gives up on a valid request.
const mayBeTemporary = (status) => status === 408 || status === 429 || status >= 500;

// request sends a request to this port. It asks for a token when one is needed. What is refused is
// thrown, with the sentence of the problem as message. The error of a write that may have been applied has isOutcomeUnknown.
export async function request(method, path, {body, headers = {}, signal} = {}) {
  const isWrite = method !== 'GET' && !READ_ONLY_POST.test(path);
  const throwLost = (cause) => { throw lostResponse(isWrite, cause); };
  let hasTimedOut = false;
  for (let tries = 1; ; tries++) {
    const token = sessionStorage.getItem('token');
    const all = {Accept: 'application/json', ...headers};
    // A header cannot contain characters such as curly quotes. No valid token has them, so the server rejects the result.
    if (token) all.Authorization = `Bearer ${token.replace(/[^ -~]/g, '?')}`;
    if (body !== undefined && !all['Content-Type']) all['Content-Type'] = 'application/json';
    const answer = await fetch(path, {method, headers: all, signal, body: typeof body === 'object' && !(body instanceof Blob) ? JSON.stringify(body) : body}).catch(throwLost);
    if (answer.ok) {
      const readJSON = answer.json.bind(answer);
      return Object.assign(answer, {json: () => readJSON().then(withShownMessages, throwLost)}); // The body can still break off.
    }
    const no = await refusal(answer).catch(throwLost);
    if (isWrite && !no.code && mayBeTemporary(answer.status)) throwLost(); // A proxy may have forwarded the request.
    if (hasTimedOut && mayBeTemporary(answer.status)) no.code = 'outcome-unknown'; // The rejection covers only the retry.
    no.isOutcomeUnknown = isWrite && (no.code === 'outcome-unknown' || no.problem.kind === 'unknown');
    if (no.code === 'outcome-unknown') {
      hasTimedOut = true;
      if (all['Idempotency-Key'] && tries < TRIES) continue; // with the same key it is done once
      no.message = `The request timed out, ${UNKNOWN_OUTCOME}`;
    }
    if (no.code === 'idempotency-key-reused') {
      no.message = 'This dialog has already sent a change. Close it, and check the stock before you try again.';
    }
    if (answer.status === 401) dispatchEvent(new Event('unauthorized'));
    const other = answer.status === 401 ? (token ? 'The token was not accepted. It may be mistyped, expired or revoked.' : '') : no.code === 'forbidden' && method !== 'GET' ? no.message : null;
    if (other === null || !await askToken(other)) throw no;
  }
}

// Refusal is an answer that says no, other than no answer at all.
export class Refusal extends Error {}

async function refusal(answer) {
  const text = await answer.text();
  let problem = {};
  try { problem = withShownMessages(JSON.parse(text)); } catch { /* a demo's or a proxy's plain text */ }
  return Object.assign(new Refusal(sentence(problem) ?? (!problem.code && text.trim() || `The request failed with HTTP status ${answer.status}.`)), {code: problem.code, problem});
}

// sentence is what a problem says: what is wrong with each field that the user has filled in, or else its summary.
export function sentence(problem) {
  const subject = (e) => (problem.reading ? 'The file' : fieldLabel(e.pointer ?? e.parameter));
  const errors = problem.code === 'invalid-request' ? problem.errors ?? [] : [];
  const fields = errors.filter((e) => !e.header).map((e) => `${subject(e)} ${e.detail}.`.trim());
  const message = fields.length ? fields.join(' ') : problem.detail;
  if (!message) return problem.title;
  return withAdvice(message, problem);
}

// lines gives the documents of an answer that has one on each line, as they come.
export async function* lines(/** @type {Response} */ answer) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', part = await reader.read(); !part.done; part = await reader.read()) {
    const all = (rest + part.value).split('\n');
    rest = all.pop();
    yield* all.filter(Boolean).map((line) => withShownMessages(JSON.parse(line.replace(/^data: /, ''))));
  }
}

export const json = async (method, path, options) => (await request(method, path, options)).json();

// askToken lets the user sign in, and tells whether he did. Requests that come meanwhile wait for the same answer.
// Who has said no is asked again when he wants to.
let asking;
let declined = false;
export function askToken(why = '', wanted = false) {
  if (declined && !wanted) return false;
  if (!wanted && location.hash.startsWith('#/docs/')) { // the manual is public, so offer the button instead of the dialog
    document.getElementById('sign-in').hidden = false;
    return false;
  }
  return asking ??= new Promise((done) => {
    const dialog = document.getElementById('token');
    text(document.getElementById('token-refused'), why);
    dialog.returnValue = '';
    dialog.showModal();
    const input = dialog.querySelector('input');
    input.value = '';
    input.form.onsubmit = (event) => {
      if (event.submitter?.value !== 'in' || input.value.trim()) return;
      event.preventDefault();
      text(document.getElementById('token-refused'), 'The token is blank. Enter the API token that your operator gave you.');
      input.select();
    };
    dialog.addEventListener('close', () => {
      declined = dialog.returnValue !== 'in';
      if (!declined) sessionStorage.setItem('token', input.value.trim());
      document.getElementById('sign-in').hidden = !declined;
      if (!declined) dispatchEvent(new Event('signed'));
      asking = undefined;
      done(!declined);
    }, {once: true});
  });
}

export const REFRESH = 3000; // milliseconds after which a list is read again while somebody looks
export const newKey = () => Array.from(crypto.getRandomValues(new Uint8Array(12)), (b) => b.toString(16).padStart(2, '0')).join('');
export const skuLink = (sku) => `#/sku/${encodeURIComponent(sku)}`;
export const skuPath = (sku, rest = '') => `v1/skus/${segment(sku)}${rest}`;

// segment writes a SKU for a path, where proxies change slashes and dots.
function segment(sku) {
  if (/^[\w.:-]+$/.test(sku) && /[^.]/.test(sku)) return sku;
  return `~${btoa(String.fromCharCode(...new TextEncoder().encode(sku))).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '')}`;
}

// attempt does something that the user asked for, and tells what is refused. Meanwhile its button does
// nothing, but keeps the focus, as a disabled one would not.
export async function attempt(button, work, refused = (message) => say(message, true)) {
  if (button.ariaDisabled === 'true') return;
  button.ariaDisabled = 'true';
  try { await work(); } catch (error) { if (error.name !== 'AbortError') refused(error.message); } // The page has closed if a read is aborted.
  button.ariaDisabled = 'false';
}

// field is an input with its name above.
export const field = (name, props, hint) => el('label.field', {}, el('span', {}, name), el('input', props), hint ? el('small.note', {}, hint) : null);

// radioOption is one answer to a question, with an optional explanation below.
export const radioOption = (name, value, label, explanation = '') =>
  el('label.option', {}, el('input', {type: 'radio', name, value}), ` ${label}`, explanation ? el('small.note', {}, explanation) : null);

let dialogCount = 0; // A dialog can open above another one, so each heading needs its own ID.

// ask opens a dialog with fields. When it is sent, done gets the values by name; what it refuses shows
// in the dialog, which then stays open. danger marks an action that destroys something or affects buyers at once.
// alternative is a second, riskier answer: {label, choose}. Without send, the dialog can only be closed. ask returns the dialog.
// hasCancel is false if the main button itself changes nothing.
/** @param {{title: string, text?: string, fields?: (Node | null)[], send?: string, danger?: boolean, done: (values: any) => unknown, alternative?: {label: string, choose: () => void}, hasCancel?: boolean}} options */
export function ask({title, text: why, fields = [], send, danger = false, done, alternative, hasCancel = true}) {
  const headingID = `asked-${++dialogCount}`;
  const alternativeButton = alternative ? el('button.danger', {type: 'button', onclick: () => attempt(button, () => {
    alternative.choose();
    dialog.close();
  })}, alternative.label) : null;
  const wrong = el('p.bad', {role: 'alert'});
  const button = el(danger ? 'button.main.danger' : 'button.main', {}, send);
  const cancel = el('button', {type: 'button', autofocus: danger, onclick: () => dialog.close()}, send ? 'Cancel' : 'Close');
  const form = el('form', {onsubmit(event) {
    event.preventDefault();
    attempt(button, async () => {
      text(wrong, '');
      await done(Object.fromEntries(new FormData(form)));
      dialog.close();
    }, (message) => {
      if (!dialog.open) say(message, true); // For example, a rejected token has closed the dialog.
      text(wrong, message);
      button.scrollIntoView({block: 'nearest'}); // The message is above the button, and may have pushed it out of view.
    });
  }}, el('h2', {id: headingID}, title), why ? el('p.note', {}, why) : null, ...fields, wrong,
  el('p.actions', {}, send ? button : null, alternativeButton, hasCancel ? cancel : null));
  const dialog = el('dialog', {'aria-labelledby': headingID, onclose: () => dialog.remove()}, form);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

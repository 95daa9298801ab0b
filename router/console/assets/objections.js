// @ts-check
// The server's objections to a change. Each objection has a checkbox that overrides it. The console has no rules of its own.
import {OVERRIDE_LABELS} from './override-labels.js';
import {el} from './ui.js';

/**
 * @typedef {object} Objection
 * @property {string} code
 * @property {string} detail
 * @property {string[]} [skus] are the first SKUs that meet the objection.
 * @property {{element: HTMLElement, contents: string}} [list] shows what an override covers, or offers another answer.
 */

// describeOverride names an overridden objection by its checkbox. Without one, it returns the words of the code.
export const describeOverride = (/** @type {string} */ code) =>
  (OVERRIDE_LABELS.has(code) ? `“${OVERRIDE_LABELS.get(code)}”` : code.replaceAll('-', ' '));

const labelOf = (/** @type {Objection} */ {code}) => OVERRIDE_LABELS.get(code) ?? 'Continue anyway';

// objectionsOf returns the objections of a failed request. It returns an empty list for any other error.
export const objectionsOf = (/** @type {any} */ error) => /** @type {Objection[]} */ (error?.problem?.objections ?? []);

// withAllow adds the parameter "allow" to a path, which may have a query. An empty value adds nothing.
export function withAllow(/** @type {string} */ path, /** @type {string} */ allow) {
  if (!allow) return path;
  return `${path}${path.includes('?') ? '&' : '?'}${new URLSearchParams({allow})}`;
}

function objectionRow(/** @type {Objection} */ objection) {
  /** @type {HTMLInputElement} */
  const box = el('input', {type: 'checkbox', value: objection.code});
  const element = el('div.objection.notice.warning', {role: 'group', ariaLabel: objection.detail},
    el('p', {}, objection.detail),
    objection.list?.element,
    el('label', {}, box, labelOf(objection)));
  return {objection, box, element};
}

// objectionList returns a list for a dialog or a page. Its element is hidden while the list is empty.
export function objectionList() {
  /** @type {ReturnType<typeof objectionRow>[]} */
  let rows = [];
  /** @type {HTMLElement} */
  const element = el('div.objections', {role: 'status', hidden: true});

  // show replaces the list. An objection stays checked only if its text is the same, because the user has agreed to that text.
  function show(/** @type {Objection[]} */ objections = []) {
    const shown = rows;
    const shownRow = (/** @type {Objection} */ {code, detail, list}) =>
      shown.find(({objection}) => objection.code === code && objection.detail === detail && objection.list?.contents === list?.contents);
    rows = objections.map((objection) => shownRow(objection) ?? objectionRow(objection));
    element.hidden = rows.length === 0;
    const isSame = rows.length === shown.length && rows.every((row, i) => row === shown[i]);
    if (!isSame) element.replaceChildren(...rows.map((row) => row.element));
  }

  const checked = () => rows.filter(({box}) => box.checked).map(({objection}) => objection);

  return {
    element,
    show,
    // showRemaining is show for the response to a request with "allow", which omits the allowed objections.
    showRemaining(/** @type {Objection[]} */ objections = []) {
      const allowed = checked().filter(({code}) => !objections.some((objection) => objection.code === code));
      show([...allowed, ...objections]);
    },
    // allow returns the value of the parameter "allow". It is empty if nothing is checked.
    allow: () => checked().map(({code}) => code).join(','),
    // requireAll throws unless every objection is checked. The message starts with outcome.
    requireAll(outcome = 'Nothing was changed.') {
      const open = rows.find(({box}) => !box.checked);
      if (open) throw new Error(`${outcome} To continue, select “${labelOf(open.objection)}”.`);
    },
  };
}

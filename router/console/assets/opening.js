// The question before a change to which the server objects, or about which it warns: the change admits waiting buyers, makes the
// SKUs of a limit group differ, joins the group of other SKUs, or schedules a start behind a waitlist.
// If the user cancels, the functions here throw an AbortError, which leaves an underlying form open.
import {objectionList, objectionsOf} from './objections.js';
import {describeSharedGroups} from './shared-groups.js';
import {ask, el, json} from './ui.js';

/** @typedef {import('./objections.js').Objection} Objection */
/**
 * @typedef {{objections?: Objection[], warning?: string, interrupted_draws?: string[], divergence?: string, old_waitlist?: string,
 *   side_effects?: {shared_groups?: string[]}, emergency?: boolean, hasFailed?: boolean}} Check
 */
/** @typedef {{skus?: string[], paused?: boolean, rules?: Record<string, any>}} Change */

/**
 * checkChange returns the server's check of a bulk request. A failed check becomes a warning, so that the user can still decide.
 * @param {Change} change
 * @returns {Promise<Check>}
 */
export async function checkChange(change) {
  try {
    return await json('POST', 'v1/bulk/check', {body: change});
  } catch (error) {
    const status = error.problem?.status;
    // The change itself reports an invalid field.
    if (status === 400) return {};
    if (status === 401 || status === 403) throw error;
    return {hasFailed: true, warning: `Stockade could not check whether this change admits waiting buyers. ${error.message}`};
  }
}

/**
 * awaitChoice opens a dialog, and returns the value that the dialog passes to resolve.
 * @template T
 * @param {(resolve: (choice: T) => void) => HTMLDialogElement} open
 * @returns {Promise<T>}
 */
export function awaitChoice(open) {
  return new Promise((resolve, reject) => {
    open(resolve).addEventListener('close', () => reject(new DOMException('The change was canceled.', 'AbortError')));
  });
}

export const openingNotice = (/** @type {string} */ warning) => el('p.notice.warning', {}, warning);

/**
 * warningsOf returns the warnings of a preview or a result, apart from those that repeat one of its objections.
 * @param {Check} check
 * @returns {string[]}
 */
export function warningsOf({objections = [], warning, divergence, old_waitlist: oldWaitlist}) {
  const objects = (/** @type {string} */ wanted) => objections.some(({code}) => code === wanted);
  return [
    objects('start-in-past') || objects('interrupted-draw') ? '' : warning,
    divergence,
    objects('old-waitlist') ? '' : oldWaitlist,
  ].filter(Boolean);
}

/**
 * confirmRisk asks before a step that may do harm. Its main button cancels.
 * @param {{title: string, label: string}} question label is that of the button which continues.
 * @param {string[]} warnings
 * @returns {Promise<void>}
 */
export function confirmRisk({title, label}, warnings) {
  return awaitChoice((resolve) => ask({
    title,
    fields: warnings.map(openingNotice),
    send: 'Cancel',
    hasCancel: false,
    done() {},
    alternative: {label, choose: resolve},
  }));
}

// questionFor returns the title and the button for the most serious warning of a check.
function questionFor(/** @type {Check} */ {warning, divergence, side_effects: effects, hasFailed}) {
  if (hasFailed) return {title: 'Apply this change without a check?', label: 'Apply without a check'};
  if (warning) return {title: 'Admit waiting buyers?', label: 'Admit buyers'};
  if (effects?.shared_groups) return {title: 'Share the limit with other SKUs?', label: 'Share the limit'};
  if (divergence) return {title: 'Let the SKUs of a limit group differ?', label: 'Change anyway'};
  return {title: 'Serve the old waitlist first?', label: 'Schedule anyway'};
}

/**
 * confirmCheck asks whether to continue, if a check has objections or warnings. An emergency action meets no question, so its caller
 * shows the warnings of the result.
 * @param {Check} check
 * @returns {Promise<string>} the value of the parameter "allow".
 */
export async function confirmCheck(check) {
  if (check.emergency) return '';
  const warnings = [await describeSharedGroups(check.side_effects?.shared_groups), ...warningsOf(check)].filter(Boolean);
  if (!check.objections?.length) {
    if (warnings.length > 0) await confirmRisk(questionFor(check), warnings);
    return '';
  }
  const objections = objectionList();
  objections.show(check.objections);
  return await awaitChoice((resolve) => ask({
    title: 'Apply this change anyway?',
    send: 'Apply change',
    danger: true,
    fields: [objections.element, ...warnings.map(openingNotice)],
    done() {
      objections.requireAll();
      resolve(objections.allow());
    },
  }));
}

/**
 * askOnObjection sends a request. If the server objects, it asks the user, and sends the request again.
 * @template T
 * @param {(allow: string) => Promise<T>} send
 * @param {string} allow has the codes that the user has already allowed.
 * @returns {Promise<T>}
 */
export async function askOnObjection(send, allow = '') {
  try {
    return await send(allow);
  } catch (error) {
    const objections = objectionsOf(error);
    if (objections.length === 0) throw error;
    const added = await confirmCheck({objections});
    return askOnObjection(send, allow ? `${allow},${added}` : added);
  }
}

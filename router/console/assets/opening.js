// The question before a change to which the server objects, or about which it warns: the change admits waiting buyers, makes the
// SKUs of a limit group differ, joins the group of other SKUs, or schedules a start behind a waitlist.
// If the user cancels, the functions here throw an AbortError, which leaves an underlying form open.
import {askToClearWaitlists, clearLabel, clearWaitlistsButton} from './next-drop.js';
import {objectionList, objectionsOf} from './objections.js';
import {describeSharedGroups} from './shared-groups.js';
import {ask, el, json} from './ui.js';

/** @typedef {import('./objections.js').Objection} Objection */
/**
 * @typedef {{objections?: Objection[], warning?: string, interrupted_draws?: string[], divergence?: string, old_waitlist?: string,
 *   old_waitlist_skus?: string[], side_effects?: {shared_groups?: string[]}, emergency?: boolean, hasFailed?: boolean}} Check
 */
/** @typedef {{skus?: string[], paused?: boolean, rules?: Record<string, any>}} Change */

export const OLD_WAITLIST = 'old-waitlist';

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
    objects(OLD_WAITLIST) ? '' : oldWaitlist,
  ].filter(Boolean);
}

// oldWaitlistNotice returns the warning about old waitlists with the button that clears them. It disappears once they are empty.
function oldWaitlistNotice(/** @type {Check} */ {old_waitlist: warning, old_waitlist_skus: skus = []}) {
  const notice = el('div.notice.warning.with-button', {}, el('p', {}, warning), clearWaitlistsButton(skus.length, () => skus, () => notice.remove()));
  return notice;
}

// warningNotices returns the elements for the warnings of a preview.
export const warningNotices = (/** @type {Check} */ check) =>
  warningsOf(check).map((warning) => (warning === check.old_waitlist ? oldWaitlistNotice(check) : openingNotice(warning)));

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
function questionFor(/** @type {Check} */ {warning, side_effects: effects, hasFailed}) {
  if (hasFailed) return {title: 'Apply this change without a check?', label: 'Apply without a check'};
  if (warning) return {title: 'Admit waiting buyers?', label: 'Admit buyers'};
  if (effects?.shared_groups) return {title: 'Share the limit with other SKUs?', label: 'Share the limit'};
  return {title: 'Let the SKUs of a limit group differ?', label: 'Change anyway'};
}

// waitlistObjectionOf returns the objection about an old waitlist, if a check has one.
export const waitlistObjectionOf = (/** @type {Check} */ {objections = []}) => objections.find(({code}) => code === OLD_WAITLIST);

// joinCodes combines values of the parameter "allow".
export const joinCodes = (/** @type {(string | undefined)[]} */ ...values) => values.filter(Boolean).join(',');

// decideAboutWaitlists asks whether to clear the old waitlists of a check, if it has any. It returns the value of the parameter "allow".
async function decideAboutWaitlists(/** @type {Check} */ check) {
  const objection = waitlistObjectionOf(check);
  const skus = check.old_waitlist_skus ?? objection?.skus;
  if (!skus) return '';
  const clear = () => awaitChoice((onCleared) => askToClearWaitlists(skus, {onCleared}));
  return await awaitChoice((resolve) => ask({
    title: 'Serve the old waitlist first?',
    fields: [openingNotice(check.old_waitlist || objection.detail)],
    send: clearLabel(skus.length),
    done: () => clear().then(() => resolve('')),
    alternative: {label: 'Serve the waitlist first', choose: () => resolve(objection?.code ?? '')},
  }));
}

/**
 * confirmCheck asks whether to continue, if a check has objections or warnings. An emergency action meets no question, so its caller
 * shows the warnings of the result.
 * @param {Check} check
 * @returns {Promise<string>} the value of the parameter "allow".
 */
export async function confirmCheck(check) {
  if (check.emergency) return '';
  // Clearing a waitlist can't be undone, so that question comes last.
  return joinCodes(await confirmOtherFindings(check), await decideAboutWaitlists(check));
}

// confirmOtherFindings is the part of confirmCheck that is not about waitlists.
export async function confirmOtherFindings(/** @type {Check} */ check) {
  const others = (check.objections ?? []).filter(({code}) => code !== OLD_WAITLIST);
  const warnings = [await describeSharedGroups(check.side_effects?.shared_groups), ...warningsOf({...check, old_waitlist: ''})].filter(Boolean);
  if (others.length === 0) {
    if (warnings.length > 0) await confirmRisk(questionFor(check), warnings);
    return '';
  }
  const objections = objectionList();
  objections.show(others);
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
    return askOnObjection(send, joinCodes(allow, await confirmCheck({objections})));
  }
}

// What can be done with SKUs, and taken back. Each act is one request, which the node finishes whatever becomes of this page.
//
// A target is what an act is about: {name, select, one}. name is how buttons and dialogs call it, select has the fields of the request that
// say the same, and one is the SKU if there is only that. If the target has a function onDone, it gets the change that has ended.
// A target of several SKUs has their summaries, if the page has loaded them all. A limit group also has its SKUs as members, and the
// settings on which they agree as shared. Its dialogs list the SKUs (sku-choice.js).
import {Refusal, ask, attempt, count, el, field, isTracked, json, lines, newKey, request, say, skuLink, text, units, when} from './ui.js';
import {askToDelete} from './delete-dialog.js';
import {importDelivery, listSelection} from './delivery.js';
import {PAUSE_DURING_DRAW, drawChange, drawField, isDrawing} from './draw.js';
import {MAX_DROP_SKUS, askForNextDrop, confirmSideEffects, describePaused} from './drop-dialog.js';
import {limitScopeChange, limitScopeQuestion} from './limit-scope.js';
import {menu} from './menu.js';
import {describeIncluded, movementTimeQuestion} from './movement-time.js';
import {clearWaitlistsButton} from './next-drop.js';
import {withAllow} from './objections.js';
import {askWhetherToClear, confirmApartFromWaitlist} from './old-waitlist.js';
import {askOnObjection, checkChange, confirmCheck, openingNotice, warningsOf} from './opening.js';
import {POLICY_LABELS} from './policy-fields.js';
import {confirmUnchecked, preorderLimits} from './restock-review.js';
import {resumeLastPause} from './resume.js';
import {checkSchedule, describeNewEnd, inputTime, saleEndFields} from './sale-end.js';
import {readServerTime, serverNow} from './server-clock.js';
import {askWhatShipped} from './shipment-dialog.js';
import {confirmShortfall, describeShortfall} from './shortfall.js';
import {withSKUChoice} from './sku-choice.js';
import {confirmUndo} from './undo.js';
import {describeServedFirst} from './waitlist.js';
import {ALLOW_SHORTFALL, throwFailedStop, withSalesWarning} from './wording.js';

export const single = (/** @type {{sku: string}} */ sku) => ({name: sku.sku, select: {skus: [sku.sku]}, one: sku});

// begin sends a change, and throws if nothing was begun. It gives what tells how far the change is, until it has ended.
// onDone receives the final result. onInterrupted is called instead if the response ends early, with the last progress, if any.
// allowed has the codes of the objections that the user has overridden. begin asks about any other objection.
async function begin(path, body, key, {onDone, onInterrupted}, allowed = '') {
  const headers = {Accept: 'application/x-ndjson', ...key && {'Idempotency-Key': key}};
  const send = (allow) => request('POST', withAllow(`${path}?list_rejected=true`, allow), {body, headers}).catch((error) => {
    throw error instanceof Refusal ? error : new Error(lostMessage(body));
  });
  const answer = await askOnObjection(send, allowed);
  return {ended: follow(answer, onDone, onInterrupted)};
}

const LOST = 'The change was interrupted and may be partly applied. Submit the same change again to finish it. No SKU will be changed twice.';
const LOST_RESTOCK = 'The change was interrupted and may be partly applied. Click “Update stock” again to finish it. If you close the dialog, check the stock first, because a new dialog would repeat the change.';

// lostMessage returns the message for an interrupted change. Only the dialog of a restock has the key for its retry.
const lostMessage = (act) => (act.delta ? LOST_RESTOCK : LOST);

async function follow(answer, onDone, onInterrupted) {
  let r;
  try {
    for await (r of lines(answer)) if (!r.done && r.total > 1) say(`Processed ${count(r.changed + r.same + r.refused)} of ${units(r.total, 'SKU')}. The change continues if you close this page.`);
  } catch { /* see below */ }
  if (r?.done) onDone(r); else onInterrupted(r);
  return Boolean(r?.done) && !r.retryable;
}

// pendingShards returns the message for shards that have not applied a change yet.
export const pendingShards = (/** @type {number[]} */ shards) => `${shards.length === 1 ? 'Shard' : 'Shards'} ${shards.join(', ')} did not respond and will apply the change when reachable.`;

// tell says what became of a change. A page that lists the rejected SKUs itself cancels the event 'changed'.
// done is either the words after the changed SKUs, such as 'paused', or a function that returns the whole sentence from
// their description and their number. wereSelected says that the user had selected the SKUs. missed says what did not
// happen to the rejected SKUs. retryUndo is set for the result of an undo that can be continued, and isPause for that of a pause.
// wasWarned says that the user has confirmed the server's warning before the change.
export function tell(/** @type {object} */ r, /** @type {string | Function} */ done, {wereSelected = false, missed = 'changed', retryUndo = null, isPause = false, wasWarned = false} = {}) {
  const warning = wasWarned || r.included_in_count ? '' : warningsOf(r).join(' '); // describeIncluded replaces the warning about a count.
  const what = (n) => (r.total === 1 ? r.skus[0] : units(n, 'SKU'));
  const isListed = !dispatchEvent(new CustomEvent('changed', {detail: r, cancelable: true}));
  const [was, is] = r.refused === 1 ? ['was', 'is'] : ['were', 'are'];
  const rejection = isListed ? `${was} not ${missed} and ${is} ${wereSelected ? 'still' : 'now'} selected` : `could not be ${missed}`;
  const reasons = isListed ? [] : r.reasons.map((why) => why.detail);
  const sentence = typeof done === 'function' ? done : (skus) => `${skus} ${done}.`;
  const said = [
    r.changed && sentence(what(r.changed), r.changed), r.same && `${what(r.same)} needed no change.`, r.refused && `${what(r.refused)} ${rejection}.`, ...reasons,
    retryUndo && `A temporary error stopped the undo for ${what(r.retryable)}.`,
    describeIncluded(r), r.changed && (r.note ?? describeServedFirst(r)), describeShortfall(r), r.pending_shards && pendingShards(r.pending_shards), warning || (!r.total && 'No SKUs selected.'),
  ];
  const message = said.filter(Boolean).join(' ');
  const undoChange = r.id && r.changed ? () => undo(r.id, said[0]) : null;
  if (retryUndo) say(message, true, retryUndo, RETRY_UNDO);
  else if (isPause && (r.retryable || r.pending_shards)) say(withSalesWarning(message), true, undoChange);
  else if (warning && r.old_waitlist_skus) say(withClearButton(message, r.old_waitlist_skus), true, undoChange);
  else say(message, r.refused > 0 || r.shortfall > 0 || Boolean(warning), undoChange);
}

const RETRY_UNDO = 'Retry undo';

// withClearButton returns the message for a postponement, which meets no question about the waitlists that it leaves.
const withClearButton = (/** @type {string} */ message, /** @type {string[]} */ skus) => el('span', {}, message, ' ', clearWaitlistsButton(skus.length, () => skus));

// undo shows what undoing a change would do, and does it after a confirmation.
export function undo(id, description, done = 'reverted') {
  const retry = () => undo(id, description, done);
  const announce = (isComplete) => dispatchEvent(new CustomEvent('undone', {detail: {id, isComplete}}));
  const apply = (allow, outcome = done) => begin('v1/bulk/undo', {id}, null, {
    onDone(result) {
      announce(!result.retryable);
      // The undo may have paused a rejected SKU, or removed its units.
      tell(result, outcome, {missed: 'fully reverted', retryUndo: result.retryable ? retry : null, wasWarned: true});
    },
    onInterrupted() {
      announce(false);
      say('The connection was lost during the undo, so the undo may be incomplete.', true, retry, RETRY_UNDO);
    },
  }, allow);
  return confirmUndo(id, description, apply).catch((error) => say(error.message, true));
}

// undoImport does the same for an import.
export const undoImport = (id, description) => undo(id, description, (skus) => `The import was undone for ${skus}.`);

// knownSKUs returns the summaries of the selected SKUs, or undefined if the page has not loaded them all.
function knownSKUs(target) {
  if (target.one) return [target.one];
  return target.members?.filter(({sku}) => target.select.skus.includes(sku)) ?? target.summaries;
}

// changeLimit applies a limit, after a question if the server objects or warns. It throws if a dry run rejects every SKU.
async function changeLimit(/** @type {{select: object}} */ target, /** @type {object} */ rules, /** @type {string} */ done) {
  const body = {...target.select, rules};
  // The change itself reports any error of the dry run.
  const [check, dryRun] = await Promise.all([checkChange(body), json('POST', 'v1/bulk?dry_run=true', {body}).catch(() => ({}))]);
  if (dryRun.refused > 0 && dryRun.refused === dryRun.total && !dryRun.retryable) throw new Error(dryRun.reasons[0].detail);
  return sendChange(target, {rules}, done, {allow: await confirmCheck(check), wasWarned: !check.emergency});
}

// reportChange returns the functions that report the result of a change.
const reportChange = (target, act, done, wasWarned = false) => ({
  onDone(result) {
    target.onDone?.(act);
    tell(result, done, {wereSelected: Boolean(target.onDone), isPause: act.paused, wasWarned});
  },
  onInterrupted(progress) {
    say(act.paused ? withSalesWarning(LOST) : lostMessage(act), true, progress?.id ? () => undo(progress.id, 'The change was interrupted and may be partly applied.') : null);
  },
});

// keyFor returns a key for a resume or a policy change, whose retry must not revert a later change by someone else.
const keyFor = (act) => (act.paused === false || act.rules ? newKey() : null);

async function sendChange(target, act, done, {key = keyFor(act), allow, wasWarned = false}) {
  try {
    return await begin('v1/bulk', {...target.select, ...act}, key, reportChange(target, act, done, wasWarned), allow);
  } catch (error) {
    // An invalid pause, such as one that matches no SKU, needs a correction and not another way to stop sales.
    if (act.paused && error.code !== 'invalid-request') throwFailedStop(error);
    throw error;
  }
}

// restock adds or removes units. Removing units from one SKU records a loss, which may leave a shortfall after a question. For
// several SKUs, the user must first allow shortfalls.
function restock(whole) {
  // Units usually arrive for some sizes, and adding them to the others would oversell those.
  const target = withSKUChoice(whole, 'SKUs to restock', {only: isTracked, isChecked: () => false});
  const key = newKey();
  let listed; // The SKUs of a delivery note that has been sent, and the selection that they come from.
  let confirmedLoss; // A retry is not checked again, because the first attempt may have removed the units.
  const allowShortfall = el('label.option', {hidden: true}, el('input', {name: 'shortfall', type: 'checkbox'}), ` ${ALLOW_SHORTFALL}`,
    el('small.note', {}, 'The sale then stops, and the excess is recorded as a shortfall. Incoming stock covers the shortfall first.'));
  const waitlist = el('p.notice', {hidden: true});
  const isLoss = () => Number(quantityField.control.value) < 0;
  const showWaitlist = (sentence) => {
    text(waitlist, sentence);
    waitlist.hidden = !sentence || isLoss();
  };
  // A delivery is identified by its note, and an import stores no reason.
  const oninput = () => {
    allowShortfall.hidden = !isLoss() || Boolean(target.one);
    noteField.hidden = isLoss();
    reasonField.hidden = !isLoss() && Boolean(noteField.control.value.trim());
    showWaitlist(waitlist.textContent);
  };
  const noteField = field('Delivery note number (optional)', {name: 'note', maxLength: 255, oninput}, 'A delivery note is added only once to each SKU.');
  const reasonField = field('Reason (optional)', {name: 'reason', maxLength: 255}, 'For the audit log, such as “found” or “damaged”.');
  const quantityField = field(target.one ? 'Units to add' : 'Units to add to each SKU', {name: 'quantity', type: 'number', min: -1e9, max: 1e9, required: true, oninput},
    'Enter a negative number to remove stock, for example -3 for three damaged units.');
  const limits = preorderLimits();
  const confirmEffects = (effects) => confirmSideEffects(effects, limits).finally(() => {
    quantityField.control.readOnly = limits.isChanged();
  });
  let confirmedRestock; // The bulk change whose questions the user has answered, with the allowed objections.
  async function confirmRestock(body) {
    const request = JSON.stringify(body);
    if (confirmedRestock?.request === request) return confirmedRestock.allow;
    const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body, headers: {'Idempotency-Key': newKey()}});
    const allow = await confirmCheck({objections: dryRun.objections});
    if (dryRun.unchecked) await confirmUnchecked();
    await confirmEffects(dryRun.side_effects);
    confirmedRestock = {request, allow};
    return allow;
  }
  const time = movementTimeQuestion('When did this happen?');
  let sentSelection; // Nor are the counts of a retry checked again, because the first attempt may have changed the results of a filter.
  // The question appears early if it can. The check before the change reports any error.
  const checkEarly = async () => {
    const selection = JSON.stringify(target.select);
    time.forgetSameDay();
    const dryRun = await (target.select.skus?.length === 0 ? time.showCounts({}) : time.checkCounts(target.select).catch(() => {}));
    if (selection === JSON.stringify(target.select)) showWaitlist(describeServedFirst(dryRun ?? {}));
  };
  target.choice?.addEventListener('change', checkEarly);
  checkEarly();
  ask({
    title: `Restock ${target.name}`, send: 'Update stock', fields: [
      target.choice,
      quantityField,
      allowShortfall,
      waitlist,
      noteField,
      reasonField,
      time.element,
    ],
    async done({quantity, note: typedNote, reason, shortfall}) { // the dialog has the key, so it stays until the end is known
      const n = Number(quantity);
      if (n === 0) throw new Error('Enter a number other than 0.');
      const note = n > 0 ? typedNote.trim() : '';
      // Only the same kind of request makes a retry safe.
      if (note && sentSelection) throw new Error('This restock may be partly applied. Clear the delivery note number to finish it.');
      const selection = JSON.stringify(target.select);
      if (!time.hasDate() && ![sentSelection, listed?.selection].includes(selection)) await time.checkCounts(target.select);
      if (selection !== JSON.stringify(target.select)) throw new Error('The selection has changed. Click “Update stock” again.');
      const movement = time.answer(note ? 'import' : n > 0 ? 'restock' : 'removal');
      if (typeof movement === 'string') throw new Error(movement);
      let action = n < 0 ? `Removed ${units(-n)} from` : `Added ${units(n)} to`;
      if (time.hasDate()) action = `Recorded a ${n < 0 ? 'loss' : 'restock'} of ${units(Math.abs(n))} for`;
      const describe = (skus, changed) => `${action} ${changed > 1 ? 'each of ' : ''}${skus}. ${limits.describe()}`.trim();
      const act = {delta: n, reference: reason, ...movement};
      if (note) {
        // A retry keeps the list, because the first attempt may have changed the results of a filter.
        const skus = listed?.selection === selection ? listed.skus : await listSelection(target.select);
        const result = await importDelivery({skus, quantity: n, note, ...movement}, time.askSameDay, async (effects) => {
          await confirmEffects(effects);
          listed = {selection, skus};
        });
        reportChange(target, act, describe).onDone(result);
        return;
      }
      if (listed) throw new Error('This delivery may be partly recorded. Enter its note’s number again to finish it.');
      if (n < 0 && (target.one || shortfall)) act.allow_negative = true;
      const loss = JSON.stringify([n, target.select, movement]);
      if (act.allow_negative && confirmedLoss !== loss) {
        await confirmShortfall({...target.select, ...act});
        confirmedLoss = loss;
      }
      const allow = n > 0 ? await confirmRestock({...target.select, ...act}) : '';
      sentSelection = selection;
      const {ended} = await sendChange(target, act, describe, {key, allow});
      if (!await ended) throw new Error(LOST_RESTOCK);
    },
  });
}

// limit sets the per-buyer limit.
function limit(whole) {
  const target = withSKUChoice(whole, 'SKUs to change');
  const current = target.one ?? target.shared;
  const noLimit = el('input', {name: 'none', type: 'checkbox'});
  const limitField = el('div.limit', {},
    field(POLICY_LABELS.max_per_buyer, {name: 'most', type: 'number', min: 1, value: current?.max_per_buyer || ''}),
    el('label', {}, noLimit, target.members ? ' No limit (the SKUs leave the limit group)' : ' No limit'));
  const group = current?.limit_group;
  const scopeOfOne = group ? `Units of all SKUs in the limit group ${group} count toward it.` : 'Only units of this SKU count toward it.';
  ask({
    title: `Set per-buyer limit for ${target.name}`, send: 'Save',
    text: `The limit is the most units that one buyer can reserve and buy. ${current ? scopeOfOne : ''} With a limit, every reservation needs a buyer ID.`,
    fields: [
      limitField,
      current ? null : limitScopeQuestion(noLimit, target.summaries),
      target.choice,
    ],
    done({most, none, ...answer}) {
      if (!most && !none) throw new Error('Enter a limit, or select “No limit”.');
      const scope = limitScopeChange(answer);
      // A SKU without a limit cannot be in a limit group.
      const rules = none ? {max_per_buyer: null, limit_group: null} : {max_per_buyer: Number(most), ...scope.rules};
      return changeLimit(target, rules, none ? 'updated: per-buyer limit removed' : `limited to ${count(Number(most))} per buyer${scope.suffix}`);
    },
  });
}

const endNowOption = () => el('label.option', {}, el('input', {name: 'now', type: 'checkbox'}), ' End now',
  el('small.note', {}, 'A sale that has not started also loses its start and its draw.'));

// A sale that is called off ends this long ago. Without its start, it would otherwise open on a shard whose time lags.
const CALL_OFF_MARGIN_MS = 60_000;

const isEndBeforeStart = (/** @type {{code: string}} */ {code}) => code === 'invalid-request';

const ENDED = 'updated: the sale has ended';

// endNow ends a sale at the server's time. That opens no sale, so it does not wait for a check. The server rejects the end
// for the SKUs that start later, and a second request then removes their start and their draw too.
async function endNow(/** @type {{select: object}} */ target) {
  const now = await readServerTime();
  const end = {rules: {sale_ends_at: new Date(now).toISOString()}};
  const report = reportChange(target, end, ENDED);

  function callOffScheduled(ended) {
    const skus = (ended.rejected ?? []).filter(isEndBeforeStart).map(({sku}) => sku);
    if (skus.length === 0) return report.onDone(ended);
    const rules = {sale_ends_at: new Date(now - CALL_OFF_MARGIN_MS).toISOString(), sale_starts_at: null, draw_seconds: null};
    const onDone = (calledOff) => reportChange(target, end, describeCallOff(ended, calledOff)).onDone(addResults(ended, calledOff));
    return begin('v1/bulk', {skus, rules}, newKey(), {...report, onDone}).catch((error) => say(error.message, true));
  }
  return begin('v1/bulk', {...target.select, ...end}, newKey(), {...report, onDone: callOffScheduled});
}

// describeCallOff returns the words after the changed SKUs, for the results of the two requests of endNow.
function describeCallOff(ended, calledOff) {
  if (!calledOff.changed) return ENDED;
  if (!ended.changed) return `${ENDED}. The start and any draw were removed`;
  return `${ENDED}. The start and any draw were removed from ${units(calledOff.changed, 'SKU')} that had not started. To undo the two changes, use the audit log`;
}

// addResults adds the results of the two requests of endNow. It omits the rejections that the second request has retried.
// If both requests changed SKUs, only the audit log offers their undos.
const addResults = (first, second) => ({
  ...first,
  id: first.changed && second.changed ? undefined : (first.changed ? first : second).id,
  changed: first.changed + second.changed,
  same: first.same + second.same,
  refused: first.refused - second.total + second.refused,
  retryable: (first.retryable ?? 0) + (second.retryable ?? 0),
  reasons: [...first.reasons.filter((reason) => !isEndBeforeStart(reason)), ...second.reasons],
  rejected: [...first.rejected.filter((rejection) => !isEndBeforeStart(rejection)), ...second.rejected ?? []],
  pending_shards: second.pending_shards ?? first.pending_shards,
});

// timed sets when a sale opens or ends. To take that away is a choice of its own: half a time must not open a sale.
// A start can have a draw, and can move or remove the end.
const timed = (key, verb, without) => (whole) => {
  const target = withSKUChoice(whole, 'SKUs to change');
  return askForTime({key, verb, without}, target, target.one ?? target.shared);
};

// describeStillPaused returns the remark that a start does not resume a SKU, or '' if no SKU is paused.
function describeStillPaused(target) {
  const skus = knownSKUs(target);
  return skus ? describePaused(skus) : 'Any paused SKU stays paused.';
}

const NEXT_DROP_HINT = 'A new start keeps the buyers’ used limits and the waitlist. To start afresh, use “Next drop” instead.';

// hasHadSale reports whether earlier buyers of a SKU may have used their limit, or are on its waitlist.
const hasHadSale = (sku) => sku.committed > 0 || sku.waiting > 0 || Date.parse(sku.sale_starts_at) <= serverNow();

// reschedule applies a new start or end. If that would serve an old waitlist first, it offers “Next drop” instead.
async function reschedule(target, rules, done) {
  const check = await checkSchedule({...target.select, rules});
  const offersDrop = Boolean(check.old_waitlist) && !check.emergency && knownSKUs(target)?.length <= MAX_DROP_SKUS;
  if (offersDrop && await askWhetherToClear(check)) return nextDrop(target, rules);
  const allow = await (offersDrop ? confirmApartFromWaitlist(check) : confirmCheck(check));
  return sendChange(target, {rules}, done, {allow, wasWarned: !check.emergency});
}

// askForTime opens the dialog of timed. current has the settings that the dialog shows.
function askForTime({key, verb, without}, target, current) {
  const isStart = key === 'sale_starts_at';
  const end = isStart ? saleEndFields(target.one ? [target.one] : target.summaries) : null;
  ask({
    title: `Set sale ${verb} for ${target.name}`, send: 'Save',
    text: isStart && knownSKUs(target)?.some((sku) => sku.max_per_buyer && hasHadSale(sku)) ? NEXT_DROP_HINT : '',
    fields: [
      field(`Date and time (${Intl.DateTimeFormat().resolvedOptions().timeZone})`, {name: 'at', type: 'datetime-local', value: inputTime(current?.[key])}),
      isStart ? drawField({seconds: current?.draw_seconds, forSeveralSKUs: !target.one && !current?.draw_seconds}) : endNowOption(),
      el('label', {}, el('input', {name: 'none', type: 'checkbox'}), ` ${without}`),
      end?.element,
      target.choice,
    ],
    done(values) {
      const {none} = values;
      if (values.now && none) throw new Error('Select either “End now” or “No end time”.');
      if (values.now) return endNow(target);
      // An unedited time keeps its seconds, because even a slightly different start would be a new draw.
      const stored = current?.[key];
      const at = values.at === inputTime(stored) ? stored : values.at;
      if (!at && !none) throw new Error('Enter a date and a time.');
      if (!isStart && !none && new Date(at) < serverNow()) throw new Error(`${when(at)} is in the past. Enter a future time, or select “End now”.`);
      const draw = drawChange(values, current);
      const rules = {[key]: none ? null : new Date(at).toISOString(), ...draw.rules, ...end?.rules()};
      const result = none ? `updated: ${without.toLowerCase()}` : `scheduled to ${verb} ${when(at)}${draw.suffix}`;
      const remarks = isStart ? [describeNewEnd(rules), describeStillPaused(target)] : [];
      return reschedule(target, rules, (skus) => [`${skus} ${result}.`, ...remarks].filter(Boolean).join(' '));
    },
  });
}

// applyToEnd applies a bulk change, and returns its result without announcing it. It throws if the response ends early.
const applyToEnd = (/** @type {object} */ body, allow = '') => new Promise((resolve, reject) => {
  begin('v1/bulk', body, null, {onDone: resolve, onInterrupted: () => reject(new Error(LOST))}, allow).catch(reject);
});

const shipped = (target) => askWhatShipped(target, applyToEnd, (result, describe) => reportChange(target, {}, describe).onDone(result));

const remove = (target) => askToDelete(target, {
  remove: (select, allow) => applyToEnd({...select, delete: true}, allow),
  markShipped: () => shipped({...target, onDone: undefined}), // The selection stays for the deletion.
  report(result) {
    reportChange(target, {}, 'deleted').onDone(result);
    if (target.one && location.hash === skuLink(target.one.sku)) location.hash = '#/skus';
  },
});

// pause pauses SKUs. Only a limit group has a dialog, so the message also mentions a running draw.
export async function pause(target) {
  const pausesDraw = !target.members && knownSKUs(target)?.some(isDrawing);
  const done = pausesDraw ? (skus) => `${skus} paused. ${PAUSE_DURING_DRAW}` : 'paused';
  return (await sendChange(target, {paused: true}, done, {})).ended;
}

/** @type {import('./resume.js').Send} */
export async function sendResume(target, allow, ending = '.') {
  return (await sendChange(target, {paused: false}, (skus) => `${skus} resumed${ending}`, {allow, wasWarned: true})).ended;
}

// pauseGroup pauses the SKUs of a limit group.
function pauseGroup(whole) {
  const target = withSKUChoice(whole, 'SKUs to pause', {only: (sku) => !sku.paused});
  const drawNotice = knownSKUs(target).some(isDrawing) ? openingNotice(PAUSE_DURING_DRAW) : null;
  ask({
    title: `Pause ${target.name}?`, send: 'Pause', fields: [drawNotice, target.choice], done: () => pause(target),
    text: 'Nobody can reserve a paused SKU. Buyers can still pay for the units that they have reserved.',
  });
}

const pauseSKUs = (target) => (target.members ? pauseGroup(target) : pause(target));

const resumeSKUs = (target) => resumeLastPause(target, knownSKUs(target), sendResume);

// nextDrop opens the dialog “Next drop”. rules has the schedule that the user has already entered.
async function nextDrop(target, rules = {}) {
  await askForNextDrop(await listSelection(target.select), {rules});
  target.onDone?.({});
}

const DIALOGS = {Restock: restock, Limit: limit, Opens: timed('sale_starts_at', 'start', 'No start time (on sale immediately, without a draw)'), Ends: timed('sale_ends_at', 'end', 'No end time'), Drop: nextDrop, Shipped: shipped, Delete: remove};
const BUTTON_LABELS = {Restock: 'Restock', Limit: 'Set limit', Opens: 'Set start', Ends: 'Set end', Drop: 'Next drop', Shipped: 'Mark as shipped', Delete: 'Delete'};
const BUTTON_CLASSES = {Shipped: 'as-stock', Delete: 'as-staff.danger'};

// A SKU has its components, and a row of a list has a mark instead.
const isBundle = (sku) => Boolean(sku.components || sku.bundle);

const SETTLE = 2000; // milliseconds for which buttons do nothing after the page has turned to another SKU by itself

// buttons are Pause and Resume, and those of some dialogs. They act on the target that was shown last, which they name.
// inMenu lists further dialogs, or the page's own buttons, for a menu.
export function buttons(/** @type {string[]} */ dialogs = ['Restock', 'Limit'], inMenu = []) {
  let [target, paused, waits] = [null, false, 0];
  const guarded = (act) => () => (performance.now() < waits ? say(`Nothing was changed because the page just switched to ${target.name}. Check the SKU and try again.`, true) : act());
  const pausing = (wanted) => {
    const b = el('button.as-staff', {onclick: (event) => event.detail > 1 || act()}); // The second click of a double click would undo the first.
    const act = guarded(() => attempt(b, () => (wanted() ? pauseSKUs(target) : resumeSKUs(target))));
    return b;
  };
  const [toggle, resume] = [pausing(() => !paused), pausing(() => false)];
  const opener = (name) => {
    const b = el(`button.${BUTTON_CLASSES[name] ?? 'as-staff'}`, {onclick: guarded(() => attempt(b, () => DIALOGS[name](target)))}, BUTTON_LABELS[name]);
    return b;
  };
  const openers = new Map([...dialogs, ...inMenu].filter((item) => typeof item === 'string').map((name) => [name, opener(name)]));
  const more = inMenu.length ? menu('More actions', ...inMenu.map((item) => openers.get(item) ?? item)) : null;
  const components = el('a', {}, 'Show components');
  const element = el('p.actions.no-print', {}, toggle, resume, ...dialogs.map((name) => openers.get(name)), more, components);
  return {element, more, update(now, turned = false) {
    if (turned) waits = performance.now() + SETTLE;
    const known = now.one ? [now.one] : now.members; // The buttons for a selection do not depend on its SKUs.
    target = now;
    paused = known?.every((sku) => sku.paused) ?? false;
    resume.hidden = Boolean(known) && (paused || !known.some((sku) => sku.paused));
    const onlyBundles = Boolean((known ?? now.summaries)?.length && (known ?? now.summaries).every(isBundle));
    openers.get('Restock')?.toggleAttribute('hidden', onlyBundles || (Boolean(known) && !known.some(isTracked)));
    for (const name of ['Limit', 'Drop', 'Shipped']) openers.get(name)?.toggleAttribute('hidden', onlyBundles);
    components.href = skuLink(now.one?.sku ?? '');
    components.hidden = !onlyBundles || !now.one || components.hash === location.hash;
    text(toggle, `${paused ? 'Resume' : 'Pause'} ${now.name}`);
    text(resume, `Resume ${now.name}`);
  }};
}

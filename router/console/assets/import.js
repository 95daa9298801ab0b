// A file with many SKUs: the first look at what it would do, and then doing it.
import {attempt, count, el, field, isTracked, lines, request, say, text, units, when} from './ui.js';
import {undoImport} from './actions.js';
import {fixedBadge, shortfallStatus} from './badges.js';
import {CONFLICT, findConflicts} from './import-conflicts.js';
import {countDifferenceNotice, countShipments, isShippingUnknown, shipmentTables} from './import-counts.js';
import {countCoverage, emptiesCatalog, isEmptyCount} from './import-coverage.js';
import {exportEdits, mappingsWithoutBaseline} from './import-edits.js';
import {asksForCountColumn} from './import-questions.js';
import {confirmImport, confirmNewSKUs, listOldWaitlists, listRejectedForWaitlists} from './import-review.js';
import {describeRules, showAllRows} from './import-rows.js';
import {offersExistingSKU, similarSKUs} from './import-similar.js';
import {movementTimeQuestion} from './movement-time.js';
import {clearWaitlistsButton} from './next-drop.js';
import {objectionList} from './objections.js';
import {OLD_WAITLIST} from './opening.js';
import {POLICY_LABELS} from './policy-fields.js';
import {reading} from './reading.js';
import {preorderLimits} from './restock-review.js';
import {retryOn} from './retry.js';
import {hintsAt, needsFileSettings, withAdvice} from './wording.js';

const BUSY_LIMIT_MS = 60_000; // for how long a file is sent again while the node has no memory for it
const INTERRUPTED = 'The connection was lost during the import, so the import may be partly applied.';
const OUTDATED = 'The SKUs have changed since the preview, which is now up to date.';
const TYPING_PAUSE_MS = 400; // after which a typed reference is previewed
const DATED_TODAY = 'This delivery has only today’s date, so a count of today that you enter later would include it. If you counted before it arrived, enter its time of day.';

const lacksCountTime = (reason) => hintsAt(reason, 'counted_at');
const isExistingSKU = (reason) => reason.code === 'sku-exists';
const isObjection = (reason) => hintsAt(reason, 'allow');
const isOnDayOfCount = (reason) => hintsAt(reason, 'same_day');
const lacksArrivalTime = (reason) => reason.code === 'may-be-counted' && hintsAt(reason, 'happened_at');
const lacksCountColumn = (s, reason) => hintsAt(reason, 'columns') && s.reading.parts?.some(asksForCountColumn);
const linesOf = (reason) => (reason.lines ? `${reason.count === 1 ? 'Line' : 'Lines'} ${reason.lines}` : units(reason.count, 'omitted SKU'));

// rejectedRows counts the rejected rows, except for those whose SKUs exist exactly as the rows would create them.
const rejectedRows = (s) => s.reasons.reduce((n, reason) => n - (reason.matches_file ? reason.count : 0), s.refused);

// wasApplied reports whether the changes of an earlier preview are missing from a later one because they have been made.
const wasApplied = (earlier, later) => Boolean(later) && earlier.created + earlier.changed > 0 && later.created + later.changed === 0 && rejectedRows(later) <= rejectedRows(earlier);

const MEANING_ADVICE = 'Under “Import quantities as”, select an inventory count or a restock';

// lacksMeaning reports whether a preview would change nothing, only because the user has not said what the quantities are.
const lacksMeaning = (s) => s.created + s.changed === 0 && s.reasons.some(isExistingSKU);

// createsOnlySome reports whether a preview would create some SKUs, and reject the others because they exist. Such a file may be a
// delivery, whose new SKUs would get their units again from a later restock.
const createsOnlySome = (s) => s.created > 0 && s.reasons.some(isExistingSKU);

// describeMatchingRows returns the sentences about the SKUs that an earlier import of the file may have created, or ''.
function describeMatchingRows(s) {
  const matching = s.reasons.find((reason) => reason.matches_file);
  if (!matching) return '';
  return ` ${linesOf(matching)} may have been imported already, because the stock equals the file. If so, leave that out of a restock, or its units are added twice.`;
}

// importer shows the plan of an import, and does it. done is called after a change.
export function importer(/** @type {() => void} */ done) {
  const head = el('h2', {ariaLive: 'polite'});
  const found = el('div');
  const read = reading(() => look());
  const box = (name, words) => el('label', {}, el('input', {name, type: 'checkbox'}), ` ${words}`);
  const numbers = el('select', {name: 'numbers'}, ...[['', 'Initial stock for new SKUs'], ['count', 'Inventory count (sets on hand)'], ['delivery', 'Restock (adds to on hand)']].map(([value, t]) => el('option', {value}, t)));
  const [reference, counted, booked, policy] = [
    field('Restock reference', {name: 'delivery', maxLength: 255, oninput: () => previewAfterTyping()}, 'Importing the same reference again does not add the stock twice.'), field('Counted at', {name: 'counted_at', type: 'datetime-local', step: 'any'}, 'When the units were counted. Not needed if the file has a column “Counted at”.'),
    box('booked', 'No stock was received or shipped since the count'), box('policy', 'Update policies and names of existing SKUs'),
  ];
  const onlyNew = box('only_new', 'Create only the new SKUs');
  const fate = el('b');
  const opening = el('p.opening', {}, box('paused', 'Create as paused'), el('label', {}, `${POLICY_LABELS.sale_starts_at} `, el('input', {name: 'opens_at', type: 'datetime-local'})));
  const go = el('button.main', {type: 'button', onclick: () => attempt(go, () => act())});
  const close = el('button', {type: 'button', onclick: () => { clearTimeout(typingTimer); element.hidden = true; }}, 'Close');
  const back = el('button', {type: 'button', hidden: true, onclick: () => undoImport(applied.id, `Imported ${file.name}.`)}, 'Undo import');
  const meaning = el('div.parts', {}, el('label.field', {}, el('span', {}, 'Import quantities as'), numbers), reference, counted, el('span.choices', {}, booked, policy, onlyNew));
  const shipments = countShipments(() => look());
  const arrival = movementTimeQuestion('When did the units arrive?', () => look(), 'Leave this empty if that was just now, or if the file has a column “Happened at”.');
  const coverage = countCoverage(() => look());
  const objections = objectionList();
  const similar = similarSKUs();
  const edits = exportEdits(numbers, policy.control);
  const allRows = el('button', {type: 'button', onclick: () => attempt(allRows, () => withPreviewedRows((rows) => showAllRows(file.name, rows)))}, 'Show all rows');
  const form = el('form', {onchange: (event) => change(event), onsubmit: (event) => event.preventDefault()}, meaning, arrival.element, coverage.element, shipments.element, similar.element, objections.element, opening, el('p.fate', {}, fate), el('p.actions', {}, go, back, close));
  const element = el('section.result.card', {hidden: true}, head, edits.element, read.questions.element, found, read.element, form);
  let [file, plan, applied, previewing, latest] = [null, null, null, null, 0];
  let wasInterrupted = false; // An attempt to import the file has an unknown outcome.
  let previewedReference = '';
  let typingTimer;
  const shipmentAnswer = () => (numbers.value === 'count' ? shipments.parameters() : {});
  const hasEverythingLeft = () => shipmentAnswer().shipped === 'all';
  const arrivalAnswer = () => (numbers.value === 'delivery' && form.elements.delivery.value.trim() ? arrival.answer('import') : {});

  // change previews again. An override covers the objections that the user has seen, so it ends if the import's meaning changes.
  // A click on the import button takes the focus from the reference. That must not start a preview, which would hide the button.
  const change = (event) => {
    if (event.target.name === 'delivery' && event.target.value === previewedReference) return;
    if (meaning.contains(event.target) && event.target !== onlyNew.control) {
      objections.show([]);
      coverage.forgetOverride();
    }
    if (event.target === numbers) similar.reset();
    look();
  };

  // previewAfterTyping withdraws the preview of the old reference, and previews the new one without waiting for its field to lose the focus.
  const previewAfterTyping = () => {
    latest++;
    go.hidden = true;
    objections.show([]);
    text(head, `Reading ${file.name}…`);
    clearTimeout(typingTimer);
    typingTimer = setTimeout(look, TYPING_PAUSE_MS);
  };

  // placeCountTime shows “Counted at” below the answer “Everything”, which covers the orders up to that time.
  const placeCountTime = () => {
    const previous = hasEverythingLeft() ? shipments.questionElement() : reference;
    if (previous.nextSibling !== counted) previous.after(counted);
  };

  // askAboutQuantities returns the question about the meaning of the quantities, or about the time of their count.
  const askAboutQuantities = (s) => {
    if (s && lacksMeaning(s)) return `These SKUs already exist. ${MEANING_ADVICE}, or select “${policy.textContent.trim()}”.${describeMatchingRows(s)}`;
    if (s && createsOnlySome(s) && !onlyNew.control.checked) {
      return `Some SKUs already exist. ${MEANING_ADVICE}, or select “${onlyNew.textContent.trim()}”.${describeMatchingRows(s)}`;
    }
    if (coverage.zeroesMissing() && !form.elements.counted_at.value) return 'Enter the time of the count, to set the omitted SKUs to 0.';
    if (!s?.reasons.some(lacksCountTime)) return '';
    const alternative = booked.hidden || form.elements.booked.checked ? '' : `, or select “${booked.textContent.trim()}”`;
    return `${edits.describeUntimed(s.reasons)}Enter the time of the count${alternative}.`;
  };

  // askAboutArrival returns the question for a restock whose time does not show whether a count includes it.
  const askAboutArrival = (s) => {
    if (s && !arrivalAnswer().happened_at) arrival.setReason(s.reasons.find(lacksArrivalTime)?.detail ?? '');
    const answer = arrivalAnswer();
    if (typeof answer === 'string') return answer;
    const onDayOfCount = s?.reasons.find(isOnDayOfCount);
    if (onDayOfCount) return arrival.askSameDay(onDayOfCount.detail);
    if (s && !answer.same_day) arrival.forgetSameDay();
    return '';
  };

  // otherAnswer returns the control that makes the override of an objection unnecessary, if there is one.
  const otherAnswer = (/** @type {{code: string, count: number}} */ reason) => {
    if (reason.code !== OLD_WAITLIST) return undefined;
    const listSKUs = async () => listRejectedForWaitlists(await previewRowsWithout(OLD_WAITLIST));
    const button = clearWaitlistsButton(reason.count, listSKUs, () => {
      objections.show([]);
      look();
    });
    return {element: el('p', {}, button), contents: ''};
  };

  // showObjections lists the objections to rows, apart from those that have their own question.
  const showObjections = (s, asksAboutArrival, conflicts) => {
    const describe = (reason) => `${linesOf(reason)}: ${reason.detail}`;
    const nearMatch = s?.reasons.find(offersExistingSKU);
    similar.update(nearMatch ? describe(nearMatch) : '');
    const hasQuestion = (reason) => emptiesCatalog(reason) || reason === nearMatch || reason.code === CONFLICT || (asksAboutArrival && reason.code === 'may-be-counted');
    const reasons = (s?.reasons ?? []).filter((reason) => isObjection(reason) && !hasQuestion(reason));
    objections.showRemaining([conflicts, ...reasons.map((reason) => ({code: reason.code, detail: describe(reason), list: otherAnswer(reason)}))].filter(Boolean));
  };

  const overrides = () => [...objections.allow().split(','), coverage.allow(), similar.allow()].filter(Boolean);

  const limitsByDelivery = new Map(); // The pre-order limits that the attempts to import each delivery have lowered.
  const post = (more, accept) => {
    const f = Object.fromEntries(new FormData(form));
    const moment = (value) => value && new Date(value).toISOString();
    const wholeSecond = (value) => moment(value)?.replace('.000Z', 'Z'); // The server reads this as the end of the second.
    const counts = f.numbers === 'count';
    const query = Object.entries({
      ...read.parameters(), ...similar.parameters(), existing: [f.policy && 'policy', counts && 'count'].filter(Boolean).join(','), booked: !booked.hidden && f.booked && 'now', counted_at: counts && wholeSecond(f.counted_at),
      ...shipmentAnswer(), happened_at: arrivalAnswer().happened_at, same_day: arrivalAnswer().same_day,
      empty: f.empty, missing: f.counted_at && f.missing, allow: overrides().join(','),
      delivery: f.numbers === 'delivery' && f.delivery.trim(), paused: f.paused && 1, opens_at: moment(f.opens_at), ...more,
    }).filter(([, value]) => value);
    const headers = {'Content-Type': 'application/octet-stream', Accept: accept};
    const body = file;
    return retryOn('overloaded', BUSY_LIMIT_MS, () => request('POST', `v1/skus/import?${new URLSearchParams(query)}`, {headers, body}));
  };
  const send = async (more) => {
    const answer = await post(more, 'application/json, application/x-ndjson'); // with NDJSON, Import-Id comes before the changes
    return answer.json().catch((error) => { throw Object.assign(error, {importID: answer.headers.get('Import-Id')}); });
  };
  const previewRows = async (more) => lines(await post({dry_run: 1, ...more}, 'application/x-ndjson'));
  const previewRowsWithout = (/** @type {string} */ override) => previewRows({allow: overrides().filter((code) => code !== override).join(',')});

  // withPreviewedRows passes the result of each row of the current preview to a function. If the SKUs have changed since
  // that preview, it previews again and throws.
  const withPreviewedRows = async (use) => {
    const turn = latest;
    const rows = await previewRows({plan: plan.plan}).catch(async (error) => {
      if (error.code !== 'precondition-failed') throw error;
      await look();
      throw new Error(`${OUTDATED} Check it, and try again.`);
    });
    if (turn !== latest || element.hidden) throw new DOMException('The preview was changed or closed.', 'AbortError');
    return use(rows);
  };

  // preview returns the summary of a dry run, with its conflicts. It also lists overridden conflicts, because there may be new ones.
  const preview = async (turn) => {
    const s = await send({dry_run: 1});
    const hasConflicts = overrides().includes(CONFLICT) || s.reasons.some(({code}) => code === CONFLICT);
    if (!hasConflicts || turn !== latest) return s;
    return {...s, conflicts: await findConflicts(await previewRowsWithout(CONFLICT))};
  };
  const look = async () => {
    const turn = ++latest;
    clearTimeout(typingTimer);
    previewedReference = form.elements.delivery.value;
    [element.hidden, go.hidden, meaning.hidden, reference.hidden] = [false, true, false, numbers.value !== 'delivery'];
    back.hidden = allRows.hidden = true;
    counted.hidden = numbers.value !== 'count';
    booked.hidden = counted.hidden || hasEverythingLeft();
    arrival.show(!reference.hidden);
    coverage.show(!counted.hidden);
    placeCountTime();
    text(head, `Reading ${file.name}…`);
    let error;
    await previewing; // two previews of a large file would compete for the node's memory
    if (turn !== latest) return;
    previewing = preview(turn).catch((e) => { error = e; });
    const s = await previewing;
    if (turn !== latest) return; // something else was chosen meanwhile
    const fileReading = s?.reading ?? error.problem?.reading;
    if (read.recall(fileReading) || edits.chooseMode(fileReading, s?.reasons)) { await look(); return; }
    plan = s;
    const stores = read.storeQuestion(error?.problem);
    if (stores) read.show({...fileReading, parts: fileReading.parts.map((part) => (part.parameter === stores.parameter ? stores : part))}, false);
    else read.show(fileReading, !s || s.reasons.some((reason) => needsFileSettings(reason) && !lacksCountColumn(s, reason)));
    onlyNew.hidden = !s || !createsOnlySome(s);
    onlyNew.control.checked &&= !onlyNew.hidden;
    if (s) found.replaceChildren(...goods(s, {setMappings: read.setMappings, allRows, isExport: edits.isExport(), createsOnlyNew: onlyNew.control.checked}));
    else found.replaceChildren(stores ? '' : el('p.notice.critical', {}, error.message));
    allRows.hidden = false;
    const lacks = !reference.hidden && !form.elements.delivery.value.trim();
    const doubts = read.questions.obstacle();
    const arrivalQuestion = askAboutArrival(s);
    const coverageQuestion = coverage.update(s && edits.isExport() ? {...s, omitted: 0} : s); // An export is often a part of the catalog.
    const unanswered = [coverageQuestion, shipments.update(s, !counted.hidden), askAboutQuantities(s), arrivalQuestion].find(Boolean);
    const overwrites = overrides().includes(CONFLICT);
    showObjections(s, Boolean(arrivalQuestion), s?.conflicts);
    if (overwrites && !overrides().includes(CONFLICT)) { await look(); return; } // The user has agreed to other conflicts.
    text(fate, doubts || (lacks ? 'Enter a restock reference.' : unanswered || (s ? fateOf(s) : '')));
    if (s?.repeated && s.created + s.changed === 0) fate.append(' This delivery has already been added.');
    if (s?.dated_today && !unanswered && !arrivalAnswer().same_day) fate.append(` ${DATED_TODAY}`);
    fate.className = s?.on_sale || lacks || doubts || unanswered ? 'bad' : '';
    opening.hidden = !s?.created && !form.elements.paused.checked && !form.elements.opens_at.value;
    // A count with a time is recorded even if it matches the stock, because it includes the movements before that time.
    const hasColumn = (field) => s?.reading.columns?.some((column) => column.field === field);
    const confirmsStock = !counted.hidden && (form.elements.counted_at.value || form.elements.booked.checked || hasColumn('counted_at')) && s?.same > 0;
    if (confirmsStock && hasColumn('exported_on_hand') && !hasColumn('counted_at')) {
      fate.append(' Rows that you have not edited record no count. To record them too, add a column “Counted at” with the time.');
    }
    go.hidden = !(s?.created + s?.changed || confirmsStock) || lacks || Boolean(doubts || unanswered);
    if (s) text(go, s.created + s.changed ? `Import ${units(s.created + s.changed, 'SKU')}` : 'Record count');
    if (doubts || unanswered) text(head, `${file.name}: answer needed`);
    else text(head, s ? `${file.name}: ${outcome(s, ['to create', 'to update', 'unchanged', 'skipped', 'rejected'])}` : `${file.name} can’t be imported with these settings`);
  };

  // reportUnconfirmed previews again after an import whose response was lost, or whose preview was outdated, and reports what
  // that shows. The second case does not prove that nothing was imported, because a browser can repeat a request by itself.
  const reportUnconfirmed = async (error, confirmed) => {
    form.elements.booked.checked = false; // something came in or left, or may have
    await look();
    wasInterrupted ||= error.isOutcomeUnknown;
    const undoAttempt = error.importID ? () => undoImport(error.importID, `Imported ${file.name}.`) : null;
    if (wasApplied(confirmed, plan)) {
      const author = wasInterrupted ? 'an attempt whose response was lost' : 'an earlier request';
      say(`${file.name} has been imported, by ${author}.${undoAttempt ? '' : ' To undo it, use the audit log.'}`, false, undoAttempt);
      done();
      return;
    }
    say(`${wasInterrupted ? INTERRUPTED : OUTDATED} Check the preview, and import the file again.`, true, undoAttempt);
  };
  const act = async () => {
    if (!form.reportValidity()) return; // such as half a time
    const [turn, confirmed] = [latest, plan];
    if (!reference.hidden && confirmed.created > 0) await withPreviewedRows(confirmNewSKUs);
    const asksAboutWaitlists = confirmed.warnings?.some(({code}) => code === OLD_WAITLIST) && !overrides().includes(OLD_WAITLIST);
    const oldWaitlists = asksAboutWaitlists ? await withPreviewedRows(listOldWaitlists) : undefined;
    // A SKU may have sold out since the preview, or may have another pre-order limit.
    const current = reference.hidden ? confirmed : await send({dry_run: 1});
    if (turn !== latest || element.hidden) return; // The user has changed or closed the preview meanwhile.
    const delivery = form.elements.delivery.value.trim();
    if (!limitsByDelivery.has(delivery)) limitsByDelivery.set(delivery, preorderLimits());
    await confirmImport({...confirmed, side_effects: current.side_effects}, limitsByDelivery.get(delivery), oldWaitlists);
    const description = `Imported ${file.name}.`;
    let s;
    try { s = await send({plan: confirmed.plan}); } catch (error) {
      if (!error.isOutcomeUnknown && error.code !== 'precondition-failed') throw error;
      await reportUnconfirmed(error, confirmed);
      return;
    }
    if (s.refused === 0) limitsByDelivery.delete(delivery); // After an undo, the reference can be used for other units.
    const result = outcome(s, ['created', 'updated', 'unchanged', 'skipped', 'rejected']);
    const shortfall = shortfallOf(s);
    const included = s.warnings?.find((warning) => warning.code === 'included-in-count');
    const waitlist = s.warnings?.find((warning) => warning.code === 'waitlist-served-first');
    say([`${result}.`, included?.detail, waitlist?.detail, shortfall?.detail].filter(Boolean).join(' '), s.partly_applied > 0 || Boolean(shortfall), s.id ? () => undoImport(s.id, description) : null);
    done();
    if (turn !== latest) return; // the page already shows the preview of something else
    read.keep();
    read.questions.reset();
    applied = s;
    back.hidden = !s.id;
    found.replaceChildren(...goods(s), ...(shipmentAnswer().shipped ? shipmentTables(s) : []));
    text(fate, fateOf(s));
    fate.className = '';
    go.hidden = opening.hidden = meaning.hidden = shipments.element.hidden = true;
    edits.reset();
    similar.reset();
    arrival.show(false);
    coverage.show(false);
    objections.show([]);
    text(head, result);
  };
  const undone = ({detail: {id, isComplete}}) => {
    if (back.hidden || id !== applied.id) return;
    if (isComplete) element.hidden = true;
    text(fate, 'The undo is incomplete. Click “Undo import” to finish it.');
    fate.className = 'bad';
  };
  return {element, undone, plan(/** @type {File} */ chosen) {
    file = chosen;
    shipments.reset();
    edits.reset();
    similar.reset();
    coverage.forgetOverride();
    objections.show([]);
    wasInterrupted = false;
    form.reset();
    arrival.setReason('');
    arrival.forgetSameDay();
    read.reset();
    onlyNew.hidden = true;
    return look();
  }};
}

// initialStock describes the stock with which a new SKU starts.
function initialStock({units: stock, rules}) {
  if (!isTracked(rules)) return '–';
  return count(Math.max(0, stock));
}

// status returns the last cell of a row. A shortfall replaces the outcome.
const status = (outcome, shortfall) => (shortfall > 0 ? fixedBadge(shortfallStatus(shortfall)) : outcome);

// ASKED_WARNINGS come with a question, which the page shows instead.
const ASKED_WARNINGS = ['possible-deduction', 'possibly-untracked', 'possibly-not-stock', 'possibly-not-for-sale', OLD_WAITLIST];

const shortfallOf = (s) => s.warnings?.find((warning) => warning.code === 'shortfall');

// warningItem shows a warning. If setMappings is set, a button confirms the mapping of a tracking column. File settings
// already shows that mapping, so the user could not select it there.
function warningItem(warning, setMappings) {
  if (warning.code !== 'still-tracked') return el('li', {}, withAdvice(warning.detail, warning));
  const item = el('li', {}, warning.detail);
  const mappings = warning.hint?.options[0].value;
  if (mappings && setMappings) {
    item.append(' ', el('button', {type: 'button', onclick: () => setMappings(mappings)}, 'Create them untracked'));
  }
  return item;
}

// reasonItem says why rows were rejected or skipped. If setMappings is set, a button accepts the rows of an earlier release's export.
function reasonItem(reason, setMappings) {
  const prefix = `${linesOf(reason)}${reason.outcome === 'skipped' ? ' (skipped)' : ''}: `;
  if (isExistingSKU(reason)) return el('li', {}, prefix, reason.detail); // A restock of the whole file would add the new SKUs' units again.
  const mappings = setMappings && mappingsWithoutBaseline(reason);
  if (!mappings) return el('li', {}, prefix, withAdvice(reason.detail, reason));
  return el('li', {}, prefix, reason.detail, ' ', el('button', {type: 'button', onclick: () => setMappings(mappings)}, 'Apply all filled cells'));
}

// goods shows some new SKUs, the largest changes, and what is left out. Only a preview has the second argument.
function goods(s, {setMappings, allRows, isExport, createsOnlyNew} = {}) {
  const rest = s.changed + (s.partly_applied ?? 0) - s.changes.length;
  const rows = [
    ...s.new.map((n) => [n.sku, n.name ?? '', initialStock(n), describeRules(n.rules), status('New', -n.units)]),
    ...s.changes.map((c) => [c.sku, '', c.before === c.after ? count(c.after) : `${count(c.before)} → ${count(c.after)}`, describeRules(c.rules), status('Updated', c.shortfall)]),
  ];
  const notes = [
    s.created > s.new.length && `Showing ${count(s.new.length)} of ${units(s.created, 'new SKU')} (${units(s.units)} in total): the first rows, the highest quantities and any rare forms of SKU.`, rest > 0 && `Not shown: ${units(rest, 'SKU')} with smaller changes.`,
    s.ignored_columns.length && `Ignored columns: ${s.ignored_columns.join(', ')}.`, s.ignored_sheets.length && `Ignored sheets: ${s.ignored_sheets.join(', ')}.`,
    s.similar_skus.length && `SKUs that differ only in letter case: ${s.similar_skus.join(', ')}.`,
  ].filter(Boolean);
  const isAsked = (reason) => isShippingUnknown(reason) || isObjection(reason) || isOnDayOfCount(reason) || isEmptyCount(reason) || lacksCountColumn(s, reason) || (lacksCountTime(reason) && (isExport || s.changed + s.same === 0)) || (isExistingSKU(reason) && !createsOnlyNew);
  const reasons = s.reasons.filter((reason) => !s.dry_run || !isAsked(reason)); // A preview asks about these rows instead.
  const shortfall = shortfallOf(s);
  const warnings = [...(s.warnings ?? []).filter((w) => !ASKED_WARNINGS.includes(w.code) && w !== shortfall), s.cannot_undo && {detail: s.cannot_undo}].filter(Boolean);
  return [
    shortfall && el('p.notice.critical', {}, withAdvice(shortfall.detail, shortfall)),
    warnings.length && el('ul.notice.warning.warnings', {}, ...warnings.map((warning) => warningItem(warning, setMappings))),
    countDifferenceNotice(s),
    rows.length && el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'SKUs in the file'}, el('table.goods', {},
      el('thead', {}, el('tr', {}, ...['SKU', 'Name', 'Units', 'Policy', 'Status'].map((t) => el('th', {scope: 'col'}, t)))), el('tbody', {}, ...rows.map((r) => el('tr', {}, ...r.map((cell) => el('td', {}, cell))))))),
    reasons.length && el(reasons.some((r) => r.outcome === 'refused') ? 'ul.wrong.notice.critical' : 'ul.wrong.notice', {}, ...reasons.map((r) => reasonItem(r, setMappings))),
    notes.length && el('p.note', {}, notes.join(' ')),
    s.created + s.changed + s.refused + s.skipped > 0 && allRows && el('p', {}, allRows),
  ].filter(Boolean);
}

// fateOf says when the new SKUs are sold.
function fateOf(s) {
  const later = s.created - s.on_sale - s.paused;
  const are = (n) => `${units(n, 'SKU')} ${s.dry_run ? 'will be' : n === 1 ? 'is' : 'are'}`;
  const opens = later && (s.first_opening === s.last_opening ? when(s.first_opening) : `between ${when(s.first_opening)} and ${when(s.last_opening)}`);
  return [s.on_sale && `${are(s.on_sale)} on sale ${s.dry_run ? 'immediately' : 'now'}.`, s.paused && `${are(s.paused)} paused.`, later && `${units(later, 'SKU')} will go on sale ${opens}.`].filter(Boolean).join(' ');
}

// outcome says how many SKUs there are of each kind.
function outcome(s, words) {
  const parts = [s.created, s.changed, s.same, s.skipped, s.refused].map((n, i) => [n, words[i]]).filter(([n]) => n);
  if (s.partly_applied) parts.push([s.partly_applied, 'of them partly applied']);
  return parts.length ? parts.map(([n, what], i) => `${i ? count(n) : units(n, 'SKU')} ${what}`).join(', ') : 'no SKUs to import';
}

// The dialog that shows what an undo would do, and asks for confirmation.
import {live} from './live.js';
import {interruptedDrawsOf, newDrawQuestion} from './new-draw.js';
import {objectionList} from './objections.js';
import {warningNotices} from './opening.js';
import {READY_PREORDERS_ADVICE, shortfallNotice} from './shortfall.js';
import {ask, count, el, json, units} from './ui.js';

const MAX_LISTED_EXAMPLES = 5;
const MAX_LISTED_REJECTIONS = 100;

// confirmUndo previews the undo of a bulk change or an import, and calls apply if the user confirms it. description
// names the change. apply gets the value of the parameter "allow", and the words for the result if the undo pauses the SKUs
// or gives them a new draw.
export async function confirmUndo(id, description, apply) {
  const preview = await json('POST', 'v1/bulk/undo?dry_run=true&list_rejected=true', {body: {id}});
  const interrupted = interruptedDrawsOf(preview);
  const newDraw = interrupted.length > 0 ? await newDrawQuestion(interrupted) : undefined;
  if (document.querySelector('dialog[open]')) return; // The user clicked twice, or has moved on.
  if (newDraw) {
    askWithNewDraw(description, preview, newDraw, apply);
    return;
  }
  const objections = objectionList();
  objections.show(preview.objections);
  const canUndo = hasEffect(preview);
  ask({
    title: canUndo ? 'Undo this change?' : 'This change can’t be undone',
    text: description,
    fields: [
      el('p', {}, describeEffect(preview)),
      canUndo && !preview.paused ? saleNotice(preview) : null,
      objections.element,
      ...warningNotices(preview),
      shortfallNotice(preview),
      preorderNotice(preview),
      rejectionNotice(preview),
    ],
    send: canUndo ? 'Undo change' : undefined,
    danger: Boolean(preview.warning) || preview.goes_on_sale.skus > 0 || preview.deleted > 0 || preview.shortfall > 0,
    done() {
      objections.requireAll();
      return apply(objections.allow(), preview.paused ? 'paused' : undefined);
    },
  });
}

function askWithNewDraw(description, preview, newDraw, apply) {
  const others = preview.changed > newDraw.skus.length ? ' Those without an interrupted draw go on sale immediately.' : '';
  ask({
    title: 'Undo this change?',
    text: description,
    fields: [el('p', {}, describeEffect(preview) + others), newDraw.element, rejectionNotice(preview)],
    send: 'Undo change',
    async done() {
      if (newDraw.allow()) return apply(newDraw.allow());
      const ending = await newDraw.schedule();
      return apply('', (skus) => `${skus} resumed${ending}`);
    },
  });
  newDraw.focus();
}

// hasEffect reports whether an undo can do anything. If SKUs need no change, it still completes an earlier attempt.
const hasEffect = ({changed, same, partly_reverted: partlyReverted = 0, retryable = 0}) => changed + same + partlyReverted + retryable > 0;

function describeEffect({changed, same, deleted = 0, paused = 0, partly_reverted: partlyReverted = 0}) {
  const sentences = [
    deleted > 0 && `${units(deleted, 'SKU')} that the import created will be deleted.`,
    paused > 0 && `${units(paused, 'SKU')} will be paused.`,
    changed > deleted + paused && `${units(changed - deleted - paused, 'SKU')} will be reverted.`,
    partlyReverted > 0 && `${units(partlyReverted, 'SKU')} will be partly reverted.`,
    same > 0 && `${units(same, 'SKU')} ${same === 1 ? 'needs' : 'need'} no change.`,
  ];
  return sentences.filter(Boolean).join(' ') || 'No SKU can be reverted.';
}

// saleNotice omits "Nothing will go on sale" if the undo admits waiting buyers to units that are already on sale, or later.
function saleNotice(/** @type {{goes_on_sale: {skus: number}, warning?: string}} */ {goes_on_sale: onSale, warning}) {
  if (!warning) return onSaleNotice(onSale);
  return onSale.skus > 0 ? onSaleNotice(onSale, false) : null;
}

// onSaleNotice lists the units that go on sale. countsSKUs is false next to a warning, which also counts sold-out SKUs.
function onSaleNotice({skus, units: unitCount, examples}, countsSKUs = true) {
  if (skus === 0) return el('p.notice', {}, 'Nothing will go on sale.');
  const listed = countsSKUs ? units(skus, 'SKU') : 'the following SKUs';
  const subject = unitCount > 0 ? `${units(unitCount)} of ${listed}` : units(skus, 'SKU');
  const time = live.moment?.cluster.sales_stopped ? 'as soon as sales are resumed' : 'immediately';
  const items = examples.slice(0, MAX_LISTED_EXAMPLES)
    .map((example) => (example.units > 0 ? `${example.sku}: ${units(example.units)}` : example.sku));
  return listNotice(`${subject} will go on sale ${time}.`, items, skus);
}

function preorderNotice({ready_preorder_skus: skus}) {
  if (!skus) return null;
  const heading = `The pre-orders of these SKUs will stay ready to ship, although their units may be missing. ${READY_PREORDERS_ADVICE}`;
  return listNotice(heading, skus, skus.length);
}

function rejectionNotice({refused, rejected = []}) {
  if (refused === 0) return null;
  const items = rejected.slice(0, MAX_LISTED_REJECTIONS).map(({sku, detail}) => `${sku}: ${detail}`);
  return listNotice(`${units(refused, 'SKU')} can’t be fully reverted.`, items, refused);
}

// listNotice returns a warning that lists a line for some of total SKUs.
function listNotice(heading, items, total) {
  const listItems = items.map((item) => el('li', {}, item));
  if (total > items.length) listItems.push(el('li', {}, `and ${count(total - items.length)} more`));
  const list = el('ul', {tabIndex: 0, ariaLabel: heading}, ...listItems);
  return el('div.notice.warning', {}, el('b', {}, heading), list);
}

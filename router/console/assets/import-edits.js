// @ts-check
// The kind of import for one of Stockade's own exports, whose edits say what the user wants.
import {count, el} from './ui.js';
import {hintValue, hintsAt} from './wording.js';

/** @typedef {import('./wording.js').Hinted & {count: number}} Reason */
/** @typedef {{columns?: {field?: string}[]}} Reading */

const hasColumn = (/** @type {Reading | undefined} */ reading, /** @type {string} */ wanted) =>
  Boolean(reading?.columns?.some(({field}) => field === wanted));

// mappingsWithoutBaseline returns the column mappings that apply all filled cells of an earlier release's export, if a reason offers them.
export function mappingsWithoutBaseline(/** @type {Reason} */ reason) {
  const mappings = hintValue(reason, 'columns');
  return mappings?.split(',').includes('exported_policy=') ? mappings : undefined;
}

/**
 * exportEdits sets two controls of the import's form, until the user changes one of them.
 * @param {HTMLSelectElement} quantities is the control "Import quantities as".
 * @param {HTMLInputElement} policies is the checkbox that updates policies.
 */
export function exportEdits(quantities, policies) {
  let isExport = false;
  let hasUserChosen = false;
  const element = el('p.notice.edited-export', {hidden: true},
    el('b', {}, 'This file is an export from Stockade.'), ' Only the cells that you edited and the rows that you added are imported.');
  for (const control of [quantities, policies]) {
    control.addEventListener('change', () => {
      hasUserChosen = true;
    });
  }

  return {
    element,
    isExport: () => isExport,

    /**
     * chooseMode returns true if it has changed a control, so that the preview is out of date.
     * @param {Reading | undefined} reading
     * @param {Reason[]} reasons
     */
    chooseMode(reading, reasons = []) {
      isExport = hasColumn(reading, 'exported_policy');
      element.hidden = !isExport;
      if (!isExport || hasUserChosen) return false;
      const hasCounts = hasColumn(reading, 'counted_at') || reasons.some((reason) => hintValue(reason, 'existing') === 'policy,count');
      const startsCount = hasCounts && quantities.value !== 'count';
      if (startsCount) quantities.value = 'count';
      const isChanged = startsCount || !policies.checked;
      policies.checked = true;
      return isChanged;
    },

    // describeUntimed says how many edited quantities need a time. It returns '' for another kind of file.
    describeUntimed(/** @type {Reason[]} */ reasons) {
      const edited = reasons.reduce((sum, reason) => sum + (hintsAt(reason, 'counted_at') ? reason.count : 0), 0);
      return isExport ? `You edited ${count(edited)} ${edited === 1 ? 'quantity' : 'quantities'}. ` : '';
    },

    reset() {
      isExport = false;
      hasUserChosen = false;
      element.hidden = true;
    },
  };
}

// @ts-check
// The dialog that deletes SKUs. The server protects sold units only once a SKU has a reported shipment, so the dialog
// names the others, and requires a checkbox for them.
import {ask, el, json} from './ui.js';

/** @typedef {{unshipped_units?: number, unchecked?: boolean, warning?: string}} DryRun */

/**
 * askToDelete opens the dialog. Pausing first is not offered for a filter whose results the pause would change.
 * @param {{name: string, select: {filter?: string}, one?: {paused: boolean}}} target
 * @param {() => Promise<unknown>} remove applies the bulk change.
 */
export function askToDelete(target, remove) {
  const pause = el('label.option', {hidden: Boolean(target.one?.paused || target.select.filter?.includes('paused'))},
    el('input', {name: 'pause', type: 'checkbox'}), ' Pause first, to delete SKUs that are on sale',
    el('small.note', {}, 'A SKU that still can’t be deleted stays paused.'));
  const consent = el('input', {type: 'checkbox'});
  const warning = el('p.notice.warning');
  const question = el('div.sold-units', {hidden: true}, warning, el('label.option', {}, consent, ' Delete the sold units too'));

  // checkSoldUnits shows the units that the deletion would discard. Consent does not carry over to other units.
  async function checkSoldUnits() {
    /** @type {DryRun} */
    const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body: {...target.select, delete: true}});
    const text = dryRun.unshipped_units || dryRun.unchecked ? dryRun.warning ?? '' : '';
    if (text !== warning.textContent) consent.checked = false;
    warning.textContent = text;
    question.hidden = !text;
  }

  async function requireConsent(/** @type {string} */ outcome) {
    await checkSoldUnits();
    if (!question.hidden && !consent.checked) throw new Error(`${outcome} Select “Delete the sold units too”, or click “Cancel”.`);
  }

  checkSoldUnits().catch(() => {}); // The check before the deletion reports any error.
  ask({
    title: `Delete ${target.name}?`,
    text: 'This can’t be undone. A SKU is not deleted while it is on sale, has reserved units, or is part of a bundle.',
    fields: [el('div', {role: 'status'}, question), pause],
    send: `Delete ${target.name}`,
    danger: true,
    async done(/** @type {{pause?: string}} */ values) {
      await requireConsent('Nothing was deleted.');
      if (values.pause) {
        await json('POST', 'v1/bulk', {body: {...target.select, paused: true}});
        await requireConsent('The SKUs are paused, and nothing was deleted.'); // A buyer may have paid just before the pause.
      }
      await remove();
    },
  });
}

// @ts-check
// The dialog that deletes SKUs. It shows the server's objections before the user confirms.
import {objectionList} from './objections.js';
import {ask, el, json, units} from './ui.js';

// soldUnitsAfterPause returns the objection that the deletion would meet after a pause. A SKU meets none while it is on sale, but
// the dry run counts its sold units.
const soldUnitsAfterPause = (/** @type {number} */ sold) => ({
  code: 'sold-units',
  detail: `The deletion would discard the record of ${units(sold, 'sold unit')} that ${sold === 1 ? 'is' : 'are'} not marked as shipped, ` +
    'so a new SKU could sell the same units again. Report the shipments first.',
});

/**
 * askToDelete opens the dialog. Pausing first is not offered for a filter whose results the pause would change.
 * @param {{name: string, select: {filter?: string}, one?: {paused: boolean}}} target
 * @param {(allow: string) => Promise<unknown>} remove applies the bulk change.
 */
export function askToDelete(target, remove) {
  const pause = el('label.option', {hidden: Boolean(target.one?.paused || target.select.filter?.includes('paused'))},
    el('input', {name: 'pause', type: 'checkbox'}), ' Pause first, to delete SKUs that are on sale',
    el('small.note', {}, 'A SKU that still can’t be deleted stays paused.'));
  const objections = objectionList();

  async function preview() {
    const dryRun = await json('POST', 'v1/bulk?dry_run=true', {body: {...target.select, delete: true}});
    const others = dryRun.objections?.filter((/** @type {{code: string}} */ {code}) => code !== 'sold-units') ?? [];
    objections.show(pause.control.checked && dryRun.unshipped_units ? [soldUnitsAfterPause(dryRun.unshipped_units), ...others] : dryRun.objections);
  }

  const previewEarly = () => preview().catch(() => {}); // The preview before the deletion reports any error.
  previewEarly();
  pause.addEventListener('change', previewEarly);
  ask({
    title: `Delete ${target.name}?`,
    text: 'The units on hand are discarded. This can’t be undone. A SKU is not deleted while it is on sale, has reserved units, or is part of a bundle.',
    fields: [objections.element, pause],
    send: `Delete ${target.name}`,
    danger: true,
    // An allowed code covers all SKUs, so a new preview must show that the user has agreed to the current objections.
    async done(/** @type {{pause?: string}} */ values) {
      await preview();
      objections.requireAll('Nothing was deleted.');
      if (values.pause) {
        await json('POST', 'v1/bulk', {body: {...target.select, paused: true}});
        await preview(); // Buyers may have paid in the meantime.
        objections.requireAll('The SKUs are paused, and nothing was deleted.');
      }
      await remove(objections.allow());
    },
  });
}

// @ts-check
// The dialog that deletes SKUs. It shows the server's objections before the user confirms.
import {objectionList} from './objections.js';
import {ask, el, json} from './ui.js';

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
    objections.show(dryRun.objections);
  }

  preview().catch(() => {}); // The preview before the deletion reports any error.
  ask({
    title: `Delete ${target.name}?`,
    text: 'This can’t be undone. A SKU is not deleted while it is on sale, has reserved units, or is part of a bundle.',
    fields: [objections.element, pause],
    send: `Delete ${target.name}`,
    danger: true,
    // An allowed code covers all SKUs, so a new preview must show that the user has agreed to the current objections.
    async done(/** @type {{pause?: string}} */ values) {
      await preview();
      objections.requireAll('Nothing was deleted.');
      if (values.pause) {
        await json('POST', 'v1/bulk', {body: {...target.select, paused: true}});
        await preview(); // A SKU meets no objection while it is on sale.
        objections.requireAll('The SKUs are paused, and nothing was deleted.');
      }
      await remove(objections.allow());
    },
  });
}

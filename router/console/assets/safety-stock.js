// @ts-check
// The API's shortfall includes the missing safety stock. The console shows the two separately, because only the rest affects buyers.
import {units} from './ui.js';

/** @typedef {{short?: number, safety_stock?: number}} Levels */

/**
 * splitShortfall returns the missing units that buyers need, and those of the safety stock.
 * @param {Levels[]} skus are compared one by one, because the safety stock of one size covers no other size.
 */
export function splitShortfall(skus) {
  let ofBuyers = 0;
  let ofSafetyStock = 0;
  for (const {short = 0, safety_stock: safetyStock = 0} of skus) {
    ofBuyers += Math.max(0, short - safetyStock);
    ofSafetyStock += Math.min(short, safetyStock);
  }
  return {ofBuyers, ofSafetyStock};
}

// describeMissingUnits returns the sentences about the shortfall of some SKUs, or '' if there is none.
export function describeMissingUnits(/** @type {Levels[]} */ skus) {
  const {ofBuyers, ofSafetyStock} = splitShortfall(skus);
  if (!ofBuyers && !ofSafetyStock) return '';
  const safetyStock = ofSafetyStock ? `The safety stock lacks ${units(ofSafetyStock)}. ` : '';
  if (ofBuyers) return `Shortfall: ${units(ofBuyers)}. ${safetyStock}Incoming and released stock covers the shortfall first.`;
  return `${safetyStock}No order is affected. Incoming stock refills the safety stock first, unless you lower it under “Edit policy”.`;
}

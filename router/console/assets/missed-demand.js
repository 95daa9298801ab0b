// Missed demand, which the sales reports share. The count and the estimate have the same names as in the workbooks.
import {count, units} from './ui.js';

/** @typedef {{missed_demand: number, estimated_missed_demand?: number, sold_out_at?: string}} Totals
 *   The totals of a SKU, a summary or a row of a history. */

export const ESTIMATE_NAME = 'Missed demand in draw (estimate)';

export const missedDemand = (/** @type {Totals} */ totals) => totals.missed_demand;

export const estimatedDemand = (/** @type {Totals} */ totals) => totals.estimated_missed_demand ?? 0;

// describeMissedDemand returns the sum of some totals as text. After a sellout, a count of zero proves nothing, because
// buyers who see "Sold out" send no request.
export function describeMissedDemand(/** @type {Totals[]} */ all) {
  const sum = all.reduce((total, totals) => total + missedDemand(totals), 0);
  return sum === 0 && all.some((totals) => totals.sold_out_at) ? '0 counted' : count(sum);
}

// describeEstimate returns the sum of the estimates of some totals as text.
export function describeEstimate(/** @type {Totals[]} */ all) {
  const sum = all.reduce((total, totals) => total + estimatedDemand(totals), 0);
  return sum === 0 ? '–' : count(sum);
}

// explainEstimate says where the estimate of a SKU comes from. It returns an empty string if there is no estimate.
export function explainEstimate(/** @type {Totals} */ totals) {
  if (!totals.estimated_missed_demand) return '';
  return `This SKU sold out during its draw. Buyers with a later turn wanted about ${units(totals.estimated_missed_demand, 'more unit')}. ` +
    'This is an estimate, based on the share of turns that had come at the sellout.';
}

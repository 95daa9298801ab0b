// Missed demand, which the sales reports share.
import {count, units} from './ui.js';

/** @typedef {{missed_demand: number, estimated_missed_demand?: number, sold_out_at?: string}} Totals
 *   The totals of a SKU, a summary or a row of a history. */

// missedDemand returns the count or a draw's estimate, whichever is higher. Their sum could include a buyer twice.
export const missedDemand = (/** @type {Totals} */ totals) => Math.max(totals.missed_demand, totals.estimated_missed_demand ?? 0);

export const isEstimate = (/** @type {Totals} */ totals) => missedDemand(totals) > totals.missed_demand;

// describeMissedDemand returns the sum of some totals as text. After a sellout, a count of zero proves nothing, because
// buyers who see "Sold out" send no request.
export function describeMissedDemand(/** @type {Totals[]} */ all) {
  const sum = all.reduce((total, totals) => total + missedDemand(totals), 0);
  if (all.some(isEstimate)) return `${count(sum)} (estimate)`;
  return sum === 0 && all.some((totals) => totals.sold_out_at) ? 'Unknown' : count(sum);
}

// explainEstimate says where the estimate of a SKU comes from. It returns an empty string if there is no estimate.
export function explainEstimate(/** @type {Totals} */ totals) {
  if (!totals.estimated_missed_demand) return '';
  return `This SKU sold out during its draw. Buyers with a later turn wanted about ${units(totals.estimated_missed_demand, 'more unit')}. ` +
    'This is an estimate, based on the share of turns that had come at the sellout.';
}

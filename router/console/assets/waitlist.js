// @ts-check
// The words for a waitlist, whose entries get a SKU's new units before any other buyer.
import {count} from './ui.js';

// describeServedFirst returns the sentence for the result or the dry run of a restock, or '' if no buyer is waiting.
export function describeServedFirst(/** @type {{waitlist_entries?: number}} */ {waitlist_entries: entries}) {
  if (!entries) return '';
  return `${count(entries)} waitlist ${entries === 1 ? 'entry is' : 'entries are'} served first.`;
}

// The rules of a SKU in the words of the page. A stock file can have the same words as its headings.
import {count, when} from './ui.js';

export const RULES = {
  max_per_buyer: 'Units per buyer', max_per_reservation: 'Units per reservation', sale_starts_at: 'Opens', sale_ends_at: 'Ends', safety_stock: 'Kept back',
  default_ttl_seconds: 'Seconds held', max_hold_seconds: 'Seconds held at most', backorder_limit: 'Pre-order limit', expected_at: 'More expected', low_at: 'Runs low at',
  limit_group: 'Group that shares the units per buyer',
};

// rulesInWords says what a merge patch of a policy sets.
export function rulesInWords(/** @type {Record<string, unknown>} */ patch = {}) {
  return Object.entries(patch).map(([key, value]) => {
    if (key === 'metadata') return value?.name ? `Name: ${value.name}` : 'Other metadata';
    const said = typeof value === 'number' ? count(value) : key.endsWith('_at') && value ? when(value) : typeof value === 'object' && value ? 'changed' : value ?? 'none';
    return `${RULES[key] ?? key.replaceAll('_', ' ')}: ${said}`;
  }).join(' · ');
}

// inRuleWords has a sentence of the API name fields as the page does.
export const inRuleWords = (/** @type {string} */ sentence) => sentence.replace(/(?:\/?rules)?\/?\b([a-z]+(?:_[a-z]+)+)\b/g, (all, key) => (RULES[key] ? `“${RULES[key]}”` : all));

// The rules of a SKU in the words of the page. A stock file can have the same words as its headings.
import {NOT_TRACKED, count, when} from './ui.js';

export const RULES = {
  max_per_buyer: 'Max per buyer', max_per_reservation: 'Max per reservation', sale_starts_at: 'Sale starts at', sale_ends_at: 'Sale ends at', safety_stock: 'Safety stock',
  default_ttl_seconds: 'Default TTL (seconds)', max_hold_seconds: 'Max lifetime (seconds)', backorder_limit: 'Pre-order limit', expected_at: 'Restock expected', low_at: 'Low-stock threshold',
  limit_group: 'Limit group',
};

// rulesInWords says what a merge patch of a policy sets.
export function rulesInWords(/** @type {Record<string, unknown>} */ patch = {}) {
  return Object.entries(patch).map(([key, value]) => {
    if (key === 'metadata') return value?.name ? `Name: ${value.name}` : 'Metadata';
    if (key === 'tracked') return value === false ? NOT_TRACKED : 'Tracked';
    const said = typeof value === 'number' ? count(value) : key.endsWith('_at') && value ? when(value) : typeof value === 'object' && value ? 'changed' : value ?? 'none';
    return `${RULES[key] ?? key.replaceAll('_', ' ')}: ${said}`;
  }).join(' · ');
}

// inRuleWords has a sentence of the API name fields as the page does.
export const inRuleWords = (/** @type {string} */ sentence) => sentence.replace(/(?:\/?rules)?\/?\b([a-z]+(?:_[a-z]+)+)\b/g, (all, key) => (RULES[key] ? `“${RULES[key]}”` : all));

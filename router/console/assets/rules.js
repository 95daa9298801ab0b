// The rules of a SKU in the words of the page.
import {NOT_TRACKED, count, when} from './ui.js';
import {RULES} from './wording.js';

// rulesInWords says what a merge patch of a policy sets.
export function rulesInWords(/** @type {Record<string, unknown>} */ patch = {}) {
  return Object.entries(patch).map(([key, value]) => {
    if (key === 'metadata') return value?.name ? `Name: ${value.name}` : 'Metadata';
    if (key === 'tracked') return value === false ? NOT_TRACKED : 'Tracked';
    const said = typeof value === 'number' ? count(value) : key.endsWith('_at') && value ? when(value) : typeof value === 'object' && value ? 'changed' : value ?? 'none';
    return `${RULES[key] ?? key.replaceAll('_', ' ')}: ${said}`;
  }).join(' · ');
}

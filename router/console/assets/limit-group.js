// @ts-check
// Limit groups, which the console treats as products: their lookup, their addresses and their actions.
import {withParameters} from './address.js';
import {nameOfGroup} from './product-name.js';
import {inSizeOrder} from './size-order.js';
import {el, json, units} from './ui.js';

/**
 * @typedef {{sku: string, name?: string, metadata?: {name?: unknown}, paused: boolean, available: number, reserved: number,
 *   committed: number, in_transit: number, on_hand: number, max_per_buyer: number, limit_group?: string,
 *   sale_starts_at?: string, sale_ends_at?: string, draw_seconds?: number, tracked?: boolean, waiting?: number}} Member
 */
/** @typedef {{name: string, data: Member[], size: number, truncated: boolean}} Group */
/** @typedef {(path: string, parameters: Record<string, string>) => Promise<any>} Reader */

export const MAX_GROUP_NAME_BYTES = 48;

/** @type {(keyof Member)[]} */
const DIALOG_FIELDS = ['max_per_buyer', 'sale_starts_at', 'sale_ends_at', 'draw_seconds'];

export const groupSaleLink = (/** @type {string} */ name) => `#/group/${encodeURIComponent(name)}`;
export const groupListLink = (/** @type {string} */ name) => withParameters('#/skus', {search: name});
export const groupWallLink = (/** @type {string} */ name) => `#/group-wall/${encodeURIComponent(name)}`;
export const groupReportLink = (/** @type {string} */ name, range = {}) => withParameters('#/totals', {search: name, sort: 'sku', ...range});

/**
 * findGroup returns the limit group with exactly this name, or null if there is none.
 * @param {Reader} read
 * @param {string} name can be any text that a user has typed.
 * @param {string} [filter] removes SKUs from the result, like the filter of the SKUs page.
 * @returns {Promise<Group | null>}
 */
export async function findGroup(read, name, filter = '') {
  if (!name || new TextEncoder().encode(name).length > MAX_GROUP_NAME_BYTES) return null;
  try {
    const group = await read('console/group', {limit_group: name, filter});
    return group.size > 0 ? {...group, name, data: inSizeOrder(group.data)} : null;
  } catch (error) {
    // The text is not a valid name, or the token has a SKU prefix.
    if ([400, 403].includes(/** @type {{problem?: {status: number}}} */ (error).problem?.status ?? 0)) return null;
    throw error;
  }
}

// readGroup is findGroup for a dialog, whose reads do not end with a page.
export const readGroup = (/** @type {string} */ name) => findGroup((path, parameters) => json('GET', withParameters(path, parameters)), name);

// matchesSearch reports whether the API's search finds a SKU, which it does by the SKU and the product name.
export function matchesSearch(/** @type {{sku: string, name?: string}} */ {sku, name = ''}, /** @type {string} */ search) {
  const searched = `${sku} ${name}`.toLowerCase();
  const withoutAccents = searched.normalize('NFD').replace(/\p{Mn}/gu, '');
  return search.toLowerCase().split(/\s+/).every((word) => searched.includes(word) || (/^[ -~]*$/.test(word) && withoutAccents.includes(word)));
}

// groupTarget returns the target of the actions for a group. It names every SKU, so no node can select other SKUs.
export function groupTarget(/** @type {string} */ name, /** @type {Member[]} */ members) {
  const [first] = members;
  const sharedFields = DIALOG_FIELDS.filter((field) => members.every((sku) => sku[field] === first?.[field]));
  const shared = Object.fromEntries(sharedFields.map((field) => [field, first?.[field]]));
  const select = {skus: members.map(({sku}) => sku)};
  return {name: nameOfGroup(name, members), select, members, summaries: members, shared: {...shared, limit_group: name}};
}

// groupNotice returns the notice that a search has found a group. Its update method hides it if the group is null.
export function groupNotice() {
  const element = el('p.notice.group-notice', {hidden: true});
  let shown = '';

  function update(/** @type {Group | null} */ group) {
    element.hidden = !group;
    const sentence = group ? `${group.name} is a limit group of ${group.truncated ? 'at least ' : ''}${units(group.size, 'SKU')}.` : '';
    if (!group || sentence === shown) return;
    shown = sentence;
    element.replaceChildren(el('span', {}, sentence),
      el('a', {href: groupSaleLink(group.name)}, 'Follow its sale'),
      el('a', {href: groupReportLink(group.name)}, 'View sale report'),
      el('a', {href: groupWallLink(group.name)}, 'Open wallboard'));
  }
  return {element, update};
}

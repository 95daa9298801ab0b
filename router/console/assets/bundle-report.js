// @ts-check
// The start of a bundle's sale report. A bundle has no stock of its own, so its sales are counted under its components.
import {count, el} from './ui.js';

/**
 * bundleSummary returns the text and the links that say what is left of a bundle, and where its sales are.
 * @param {{available: number, components: {sku: string}[]}} bundle
 * @param {(sku: string) => string} reportLink
 * @returns {(string | Node)[]}
 */
export function bundleSummary(bundle, reportLink) {
  const links = bundle.components.flatMap(({sku}, i) => [i ? ', ' : '', el('a', {href: reportLink(sku)}, sku)]);
  return [`${count(bundle.available)} available now. The sales of this bundle are in the reports of its components: `, ...links, '.'];
}

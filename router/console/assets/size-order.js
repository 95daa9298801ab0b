// @ts-check
// The order in which a shop lists sizes: 7, 8, 10, 10.5, and S, M, L, XL. The API lists SKUs only by name.

/**
 * A part is a number, a letter size or a word in the name of a SKU. Its value is the number, or the distance from M.
 * @typedef {{kind: number, value: number, word: string}} Part
 */

// The kinds order the parts that are not comparable otherwise.
const NUMBER = 0;
const LETTER_SIZE = 1;
const WORD = 2;

// PART_PATTERN matches a size such as 2XL, a number or a word, in an upper-case name. Only a number below 100 has
// decimals, so the size 10 in ART100.10 is a number of its own.
const PART_PATTERN = /\dX[SL]\b|\d{3,}|\d+(?:[.,]\d+)?|\p{L}+/gu;
// LETTER_SIZE_PATTERN matches a size other than M. Its groups are the digit of 2XL, the letters X, and S or L.
const LETTER_SIZE_PATTERN = /^(?:(\d)X|(X*))([SL])$/;

/** @returns {Part} */
function parsePart(/** @type {string} */ text) {
  if (text === 'M') return {kind: LETTER_SIZE, value: 0, word: ''};
  const [isLetterSize, digit = '0', extras = '', letter] = LETTER_SIZE_PATTERN.exec(text) ?? [];
  if (isLetterSize) {
    const steps = 1 + Number(digit) + extras.length;
    return {kind: LETTER_SIZE, value: letter === 'S' ? -steps : steps, word: ''};
  }
  if (/^\d/.test(text)) return {kind: NUMBER, value: Number(text.replace(',', '.')), word: ''};
  return {kind: WORD, value: 0, word: text};
}

function splitName(/** @type {string} */ sku) {
  const name = sku.toUpperCase().replaceAll('_', '-'); // An underscore is not a word boundary in a pattern.
  return (name.match(PART_PATTERN) ?? []).map(parsePart);
}

const compareTexts = (/** @type {string} */ a, /** @type {string} */ b) => Number(a > b) - Number(a < b);

// compareSizes compares the names of two SKUs of one product.
export function compareSizes(/** @type {string} */ first, /** @type {string} */ second) {
  const firstParts = splitName(first);
  const secondParts = splitName(second);
  for (const [i, a] of firstParts.entries()) {
    const b = secondParts[i];
    if (!b) break;
    const difference = a.kind - b.kind || a.value - b.value || compareTexts(a.word, b.word);
    if (difference) return difference;
  }
  return firstParts.length - secondParts.length || compareTexts(first, second);
}

/**
 * inSizeOrder returns a list in which the SKUs of each limit group are sorted by size. They share the positions that they
 * had, so every other SKU stays where it is.
 * @template {{sku: string, limit_group?: string}} SKU
 * @param {SKU[]} skus
 * @returns {SKU[]}
 */
export function inSizeOrder(skus) {
  /** @type {Map<string | undefined, SKU[]>} */
  const groups = new Map();
  for (const sku of skus.filter((other) => other.limit_group)) {
    if (!groups.has(sku.limit_group)) groups.set(sku.limit_group, []);
    groups.get(sku.limit_group)?.push(sku);
  }
  for (const members of groups.values()) members.sort((a, b) => compareSizes(a.sku, b.sku));
  return skus.map((sku) => groups.get(sku.limit_group)?.shift() ?? sku);
}

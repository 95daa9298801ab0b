// @ts-check
// The list of encodings for a file that is not UTF-8. The browser's languages decide only the order, and select nothing.
import {el} from './ui.js';

// Each encoding has a label, and the scripts or the languages of its users.
const ENCODINGS = new Map([
  ['windows-1252', {label: 'Western European, Windows', usedFor: 'western'}],
  ['macintosh', {label: 'Western European, Mac', usedFor: 'western'}],
  ['ibm850', {label: 'Western European, DOS', usedFor: 'western'}],
  ['windows-1250', {label: 'Central European', usedFor: 'bs cs hr hu pl ro sk sl sq sr'}],
  ['windows-1251', {label: 'Cyrillic', usedFor: 'Cyrl'}],
  ['windows-1253', {label: 'Greek', usedFor: 'Grek'}],
  ['windows-1254', {label: 'Turkish', usedFor: 'az tr'}],
  ['windows-1255', {label: 'Hebrew', usedFor: 'Hebr'}],
  ['windows-1256', {label: 'Arabic', usedFor: 'Arab'}],
  ['windows-1257', {label: 'Baltic', usedFor: 'et lt lv'}],
  ['shift_jis', {label: 'Japanese', usedFor: 'Jpan'}],
  ['gbk', {label: 'Simplified Chinese', usedFor: 'Hans'}],
  ['big5', {label: 'Traditional Chinese', usedFor: 'Hant'}],
  ['euc-kr', {label: 'Korean', usedFor: 'Kore'}],
]);

const encodingsUsedFor = (/** @type {string} */ key) => [...ENCODINGS].filter(([, {usedFor}]) => usedFor.split(' ').includes(key)).map(([name]) => name);

function encodingsOf(/** @type {string} */ languageTag) {
  try {
    const {language, script = ''} = new Intl.Locale(languageTag).maximize();
    return [script, language, 'western'].map(encodingsUsedFor).find((names) => names.length > 0) ?? [];
  } catch {
    return []; // Some systems report an invalid tag, such as en-US@posix.
  }
}

/**
 * encodingGroups returns the options of a select element in two groups. The first has the encodings of the browser's languages.
 * @param {{value: string, result?: string}[]} offered has each encoding with a sample of the file.
 * @param {string} selected
 */
export function encodingGroups(offered, selected) {
  const likely = [...new Set(navigator.languages.flatMap(encodingsOf))];
  const optionOf = (/** @type {{value: string, result?: string}} */ {value, result}) => {
    const label = ENCODINGS.get(value)?.label;
    const name = label ? `${label} (${value})` : value;
    return el('option', {value, selected: value === selected}, result ? `${result} · ${name}` : name);
  };
  const first = likely.flatMap((name) => offered.filter(({value}) => value === name));
  return [
    el('optgroup', {label: 'Usual for your language'}, ...first.map(optionOf)),
    el('optgroup', {label: 'Other encodings'}, ...offered.filter((option) => !first.includes(option)).map(optionOf)),
  ].filter((group) => group.children.length > 0);
}

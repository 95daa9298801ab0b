// The notice that a sales report is incomplete.
import {day, el, minute, text, units} from './ui.js';

const MAX_LISTED_GAPS = 3;

/** @typedef {{since: string, until: string}} Period */
/** @typedef {{gaps?: Period[], silent: string[]}} Coverage */

const listFormat = new Intl.ListFormat('en');
const dayAndTime = (/** @type {string} */ time) => `${day(time)}, ${minute(time)}`;

// combineCoverage returns the gaps and the silent nodes of several responses, with overlapping gaps joined.
export function combineCoverage(/** @type {Coverage[]} */ responses) {
  const sorted = responses.flatMap((response) => response.gaps ?? []).sort((a, b) => Date.parse(a.since) - Date.parse(b.since));
  const gaps = [];
  for (const gap of sorted) {
    const last = gaps.at(-1);
    if (!last || Date.parse(gap.since) > Date.parse(last.until)) gaps.push({...gap});
    else if (Date.parse(gap.until) > Date.parse(last.until)) last.until = gap.until;
  }
  return {gaps, silent: [...new Set(responses.flatMap((response) => response.silent))]};
}

// isIncomplete follows the server's rule in history/warning.go: other nodes have copies of what one silent node has.
export const isIncomplete = (/** @type {Coverage} */ {gaps = [], silent}) => gaps.length > 0 || silent.length > 1;

function describeGaps(/** @type {Period[]} */ gaps) {
  const periods = gaps.slice(0, MAX_LISTED_GAPS).map(({since, until}) => `from ${dayAndTime(since)} to ${dayAndTime(until)}`);
  if (gaps.length > periods.length) periods.push(`in ${units(gaps.length - periods.length, 'later period')}`);
  return `Sales ${listFormat.format(periods)} may be missing, because the history of that time is incomplete.`;
}

// incompleteNotice returns a warning, which is hidden while the report passed to its update method is complete.
export function incompleteNotice() {
  const details = el('span');
  const element = el('p.notice.warning.incomplete', {hidden: true}, el('b', {}, 'This report is incomplete.'), ' ', details);
  return {
    element,
    update(/** @type {Coverage} */ {gaps = [], silent}) {
      const sentences = [
        gaps.length > 0 && describeGaps(gaps),
        silent.length > 0 && `${listFormat.format(silent)} did not respond, so some requests or sales may be missing.`,
      ];
      element.hidden = !isIncomplete({gaps, silent});
      text(details, sentences.filter(Boolean).join(' '));
    },
  };
}

// The sentence on the Sale page that sums up the last 24 hours.
import {fixedBadge} from './badges.js';
import {isIncomplete} from './incomplete.js';
import {missedDemand} from './missed-demand.js';
import {pageReader, repeatWhileVisible} from './page-reads.js';
import {clock, count, el, text, units} from './ui.js';

const REFRESH_INTERVAL_MS = 2000; // The server shares one summary among all viewers for at least this long.

// describeMissed never presents zero as a fact, because the summary knows neither sellouts nor the estimates of draws.
function describeMissed(/** @type {number} */ counted, /** @type {boolean} */ includesDraw) {
  if (includesDraw) {
    const minimum = counted ? `Missed demand: at least ${count(counted)}. ` : '';
    return `${minimum}The reports estimate the demand missed in draws.`;
  }
  return `Missed demand: ${counted ? count(counted) : 'none counted'}.`;
}

// salesSummary returns the sentence, which updates itself. It includes its time, because the live figures below it are newer.
export function salesSummary(/** @type {() => boolean} */ includesDraw) {
  const read = pageReader();
  const sentence = el('span');
  const warning = fixedBadge({label: 'Incomplete', tone: 'warning'});
  warning.hidden = true;
  repeatWhileVisible(REFRESH_INTERVAL_MS, async () => {
    try {
      const summary = await read('v1/sales/summary');
      text(sentence, `All SKUs in the last 24 hours, as of ${clock(summary.until)}: ${units(summary.sold)} sold. ` +
        describeMissed(missedDemand(summary), includesDraw()));
      warning.hidden = !isIncomplete(summary);
    } catch {
      if (!sentence.textContent) text(sentence, 'The sales of the last 24 hours are unavailable.');
    }
  });
  return el('span', {}, sentence, ' ', warning);
}

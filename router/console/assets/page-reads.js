// Reads that belong to the current page. Leaving the page aborts them, so that the nodes stop working on them.
import {withParameters} from './address.js';
import {json} from './ui.js';

// A slow read is repeated less often. The pause is limited, so that a page recovers soon after an outage.
const PAUSE_PER_READ_TIME = 10;
const MAX_PAUSE_MS = 30_000;

// LONG_TIMEOUT contains the headers of a read that can exceed the API's default timeout in a large shop. Other reads keep
// the default, because waiting requests would use up the browser's connections during an outage.
export const LONG_TIMEOUT = {'X-Timeout-Ms': '30000'};

let currentPage = new AbortController();

// abortPageReads ends the reads of the page that is closing.
export function abortPageReads() {
  currentPage.abort();
  currentPage = new AbortController();
}

// pageReader returns a function that reads an API path for the current page. The function omits parameters without a
// value. It fails with an AbortError once the page has closed.
export function pageReader() {
  const {signal} = currentPage;
  return (/** @type {string} */ path, parameters = {}, headers = {}) => json('GET', withParameters(path, parameters), {signal, headers});
}

// pauseAfter returns how many milliseconds to wait before repeating a read that began at startedAt and has just ended.
export const pauseAfter = (/** @type {number} */ startedAt, /** @type {number} */ minimumMs) =>
  Math.max(minimumMs, Math.min(MAX_PAUSE_MS, PAUSE_PER_READ_TIME * (performance.now() - startedAt)));

// repeatWhileVisible calls refresh until the current page closes, except while the tab is hidden. refresh must not throw.
// With isShared, a slow read does not lengthen the pause, because the server limits the work of all viewers together.
export async function repeatWhileVisible(/** @type {number} */ minimumPauseMs, /** @type {() => unknown} */ refresh, {isShared = false} = {}) {
  const {signal} = currentPage;
  while (!signal.aborted) {
    if (document.hidden) {
      await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, {once: true}));
      continue;
    }
    const startedAt = performance.now();
    await refresh();
    await new Promise((resolve) => setTimeout(resolve, isShared ? minimumPauseMs : pauseAfter(startedAt, minimumPauseMs)));
  }
}

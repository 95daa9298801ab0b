// Loads the sales report of all SKUs, page by page.
import {combineCoverage} from './incomplete.js';
import {pageReader, repeatWhileVisible} from './page-reads.js';

const PAGE_SIZE = 1000;
const REFRESH_INTERVAL_MS = 5000;

/**
 * loadSalesReport loads a report for the current page. A report of one page keeps refreshing. A larger one is too
 * expensive for that, and is loaded once. After an error, loading continues with the page that failed.
 * @param {() => {since?: string, until?: string}} period
 * @param {{onProgress: (rows: object[]) => void, onReport: (report: object) => void, onError: (error: Error) => void}} handlers
 * @returns {() => Promise<void>} a function that loads the report again.
 */
export function loadSalesReport(period, {onProgress, onReport, onError}) {
  const read = pageReader();
  let pages = [];
  let needsLoad = true;
  let isLoading = false;

  async function readRemainingPages() {
    if (pages.length === 0) pages.push(await read('v1/sales', {...period(), limit: PAGE_SIZE}));
    const {since, until} = pages[0];
    while (pages.at(-1).next_cursor) {
      onProgress(pages.flatMap((page) => page.data));
      pages.push(await read('v1/sales', {since, until, limit: PAGE_SIZE, cursor: pages.at(-1).next_cursor}));
    }
    return {since, until, data: pages.flatMap((page) => page.data), isLive: pages.length === 1, ...combineCoverage(pages)};
  }

  async function load() {
    if (isLoading) return;
    isLoading = true;
    needsLoad = true;
    try {
      const report = await readRemainingPages();
      pages = [];
      needsLoad = report.isLive;
      onReport(report);
    } catch (error) {
      onError(error);
    }
    isLoading = false;
  }

  repeatWhileVisible(REFRESH_INTERVAL_MS, () => needsLoad && load());
  return load;
}

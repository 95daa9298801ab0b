// The console's clock, which follows the shard time by which Stockade opens sales and expires reservations. No other
// module may read the browser's date, because that can be wrong. To measure a duration, use performance.now().

const MAX_READING_AGE_MS = 10_000;
const CHECK_INTERVAL_MS = 1000;
const TIMEOUT_MS = 10_000;

/** @type {{serverMs: number, browserMs: number, monotonicMs: number} | undefined} */
let reading; // the server's last response, with both clocks of the browser at its arrival
let isRefreshing = false;

// serverNow returns the server's time in milliseconds since 1970. Until the server has responded once, it returns the
// browser's time.
export function serverNow() {
  if (!reading) return Date.now();
  return reading.serverMs + Math.floor(performance.now() - reading.monotonicMs);
}

// readingOf returns the reading for a time that has just arrived. It returns undefined if the text is not a time.
function readingOf(/** @type {string | null} */ time) {
  const serverMs = Date.parse(time ?? '');
  return Number.isNaN(serverMs) ? undefined : {serverMs, browserMs: Date.now(), monotonicMs: performance.now()};
}

// readServerTime asks the server for its time. Unlike serverNow, it throws instead of estimating.
export async function readServerTime() {
  const response = await fetch('console/time', {cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS)});
  // Even an error has a date, which is a better first estimate than the browser's.
  reading ??= readingOf(response.headers.get('Date'));
  const shardTime = response.ok && readingOf(await response.json());
  if (!shardTime) throw new Error(`The response with HTTP status ${response.status} does not contain the server’s time.`);
  reading = shardTime;
  return shardTime.serverMs;
}

// isReadingRecent checks both clocks, because the monotonic one can stop while the computer sleeps.
function isReadingRecent() {
  if (!reading) return false;
  const ages = [performance.now() - reading.monotonicMs, Math.abs(Date.now() - reading.browserMs)];
  return Math.max(...ages) < MAX_READING_AGE_MS;
}

async function refresh() {
  if (isRefreshing || isReadingRecent()) return;
  isRefreshing = true;
  await readServerTime().catch(() => {}); // The next check tries again, and the stream reports an unreachable server.
  isRefreshing = false;
}

// startServerClock keeps the clock up to date while the page is visible. It resolves after the first attempt to read it.
export function startServerClock() {
  const refreshIfVisible = () => document.hidden || refresh();
  setInterval(refreshIfVisible, CHECK_INTERVAL_MS);
  document.addEventListener('visibilitychange', refreshIfVisible);
  return refresh();
}

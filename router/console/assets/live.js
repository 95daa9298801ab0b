// The live data: one stream, and five minutes of seconds.
import {inSizeOrder} from './size-order.js';
import {withParameters} from './address.js';
import {serverNow} from './server-clock.js';
import {Refusal, json, lines, request} from './ui.js';

const KEEP = 300; // seconds
const STALE = 3500; // milliseconds without news after which the figures are called old
const OLD = 3000; // and after which a SKU is that could not be counted
const MAX_SILENCE_MS = 10_000; // A stream without an update for this long is reopened, because a proxy may have dropped it.

export const PRODUCT_SCOPE = 'show=product'; // widens the stream from a SKU to its limit group

export const live = {
  seconds: [], // the oldest first
  notes: [], // what was changed, and what happened to nodes
  name: '', // the SKU that is shown
  moment: null, // the newest
  heard: 0, // when it came, by performance.now()
  sku: '', // the one asked for; '': the one that sells most
  scope: '', // further parameters of the stream, as a query string
  refused: '', // why there is no stream, if the node says so
  salesStop: null, // the stop of all sales, if one is in effect
  needsToken: false, // a request was rejected with 401
  isRestricted: false, // the stream was rejected because the token has a SKU prefix
};

let stream; // aborts the open stream
let changed = () => {};

// onNews has f called after every moment, and whenever the data turn old.
export function onNews(f) { changed = f; }

export const stale = () => live.heard > 0 && performance.now() - live.heard > STALE;

// isMonitor reports whether the viewer's role permits only wallboards.
export const isMonitor = () => live.moment?.viewer?.role === 'monitor';

// age is how long ago the SKU was counted, in milliseconds, if that is too long for figures of now; otherwise 0.
export function age() {
  const {at, counted} = live.moment;
  const ms = Date.parse(at) - Date.parse(counted);
  return ms > OLD ? ms : 0;
}

// watch opens the stream for a SKU. A hidden page has none: when it is seen again it gets all it has missed.
export function watch(sku = live.sku, scope = live.scope) {
  if (sku && sku !== live.name) live.seconds = live.seconds.map(({stock, ...rest}) => rest);
  live.sku = sku;
  live.scope = scope;
  stream?.abort();
  if (document.hidden) return;
  stream = new AbortController();
  read(sku, scope, stream.signal);
}

async function read(sku, scope, signal) {
  for (let pause = 250; !signal.aborted; pause = Math.min(2 * pause, 4000)) {
    const silence = new AbortController();
    const abortIfSilent = () => setTimeout(() => silence.abort(), MAX_SILENCE_MS);
    let timer = abortIfSilent();
    try {
      const options = {signal: AbortSignal.any([signal, silence.signal]), headers: {Accept: 'text/event-stream'}};
      const answer = await request('GET', withParameters('console/stream', {sku, ...Object.fromEntries(new URLSearchParams(scope))}), options);
      for await (const moment of lines(answer)) {
        clearTimeout(timer);
        timer = abortIfSilent();
        take({...moment, asked: sku, scope});
        pause = 250;
      }
    } catch (error) { // it is tried again; that the data are old is said
      live.refused = error instanceof Refusal ? error.message : '';
      if (error.problem?.status === 401) return; // signing in or opening another page starts a new stream
      if (error.code === 'forbidden') await readRestrictedView(signal); // every role may read the stream
    } finally {
      clearTimeout(timer);
    }
    changed();
    if (!signal.aborted) await new Promise((done) => setTimeout(done, pause));
  }
}

// forgetStream drops the data that an earlier token has read. Its age would otherwise pass for a node's failure.
function forgetStream() {
  Object.assign(live, {moment: null, heard: 0, seconds: [], notes: []});
}

// requireSignIn records that the server has rejected the token, or requires one.
function requireSignIn() {
  forgetStream();
  Object.assign(live, {needsToken: true, isRestricted: false, salesStop: null});
  changed();
}

// readRestrictedView reads what a token with a SKU prefix gets instead of the stream.
async function readRestrictedView(signal) {
  forgetStream();
  Object.assign(live, {needsToken: false, isRestricted: true});
  try {
    const view = await json('GET', 'console/restricted', {signal: AbortSignal.any([signal, AbortSignal.timeout(MAX_SILENCE_MS)])});
    live.salesStop = view.sales_stopped_since ? {since: view.sales_stopped_since, by: 'unknown'} : null;
  } catch { /* what is known stays */ }
}

// shownSKUs returns the names of the SKUs whose stock an update contains.
export const shownSKUs = (moment) => moment.group?.map(({sku}) => sku) ?? [moment.name];

function take(moment) {
  const before = live.moment;
  const {sku} = moment;
  moment.group &&= inSizeOrder(moment.group);
  if (sku) moment.counted = moment.at;
  // While a shard has no leader a SKU can't be counted: then what was known stays, with its time.
  else if (moment.uncounted && before?.name === moment.name && before.scope === moment.scope) Object.assign(moment, {sku: before.sku, group: before.group, state: before.state, counted: before.counted});
  if (!before || String(shownSKUs(before)) !== String(shownSKUs(moment))) live.seconds = live.seconds.map(({stock, ...rest}) => rest);
  const known = new Map(live.seconds.map((s) => [s.at, s]));
  for (const s of moment.seconds) known.set(s.at, {stock: known.get(s.at)?.stock, ...s});
  live.seconds = [...known.values()].sort((a, b) => a.at - b.at).slice(-KEEP);
  // Of a SKU that hardly sells nobody keeps a history: it begins with this page.
  const last = live.seconds.at(-1);
  if (last && sku) last.stock ??= sku;
  if (!live.moment) setTimeout(remember);
  live.moment = moment;
  live.salesStop = moment.cluster.sales_stopped ?? null;
  live.needsToken = false;
  live.isRestricted = false;
  live.name = moment.name;
  live.heard = performance.now();
  changed();
}

// remember reads what was changed in the time that charts show.
async function remember() {
  if (document.hidden || !live.moment || stale() || isMonitor()) return;
  try {
    const {data} = await json('GET', `v1/diary?${new URLSearchParams({limit: 1000, since: new Date(serverNow() - 1000 * KEEP).toISOString()})}`);
    live.notes = data;
  } catch { /* what is known stays */ }
}

addEventListener('unauthorized', requireSignIn);
document.addEventListener('visibilitychange', () => watch());
setInterval(() => { if (stale()) changed(); }, 1000);
setInterval(remember, 3000);

// The buckets of a SKU, and the transfers between them. The Sale page and the SKU page share this panel.
import {failoverButton} from './demo-failover.js';
import {parts} from './stock.js';
import {clock, count, el, isTracked, keyed, text, units} from './ui.js';

/** @typedef {{shard: number, available: number, reserved: number, committed: number}} Bucket */
/** @typedef {{from: number, to: number, units: number}} Flow */
/** @typedef {Flow & {at: number}} Transfer */
/** @typedef {{at: string, uncounted: string, flows: Flow[], sku: {sku: string, buckets: Bucket[], components?: object[]},
 *   cluster: {shards: {leader?: string}[]}}} Moment */

const LISTED_TRANSFERS = 3;
const HIGHLIGHT_MS = 6000;
const MAX_UPDATE_GAP_MS = 10_000; // After a longer gap, such as in a hidden tab, the time of a transfer is unknown.
const SCALE_HEADROOM = 1.5; // A bucket can grow to this multiple of an equal share before the bars change their scale.
const BUCKET_PARTS = parts.filter((part) => part.color !== 'kept');

const sum = (/** @type {number[]} */ values) => values.reduce((total, value) => total + value, 0);
const unitsIn = (/** @type {Flow[]} */ flows) => sum(flows.map((flow) => flow.units));
const sizeOf = (/** @type {Bucket} */ bucket) => bucket.committed + bucket.reserved + bucket.available;
const routeOf = (/** @type {Flow} */ flow) => `${flow.from} ${flow.to}`;
const keyOf = (/** @type {Transfer} */ transfer) => `${transfer.at} ${routeOf(transfer)}`;

// placeBuckets puts the panel after the sales, because staff cannot act on it. The demo is about shards, and shows it first.
export function placeBuckets(/** @type {HTMLElement} */ panel, /** @type {HTMLElement} */ sales, /** @type {boolean} */ isDemo) {
  if (isDemo && sales.previousSibling !== panel) sales.before(panel);
  if (!isDemo && sales.nextSibling !== panel) sales.after(panel);
}

// bucketsPanel returns the panel, which is hidden unless the SKU has several buckets.
export function bucketsPanel() {
  const rows = el('ul');
  const arrows = el('div', {'aria-hidden': 'true'});
  const list = el('ol');
  const total = el('span.note');
  const hint = el('p.note');
  const failover = failoverButton();
  const element = el('section.buckets', {hidden: true},
    el('div', {},
      el('div.caption', {}, el('h2', {}, 'Buckets'), el('span.note', {}, 'Each shard sells its own part of the stock.'), failover.element),
      el('div.bucket-rows', {}, rows, arrows)),
    el('div.transfers', {}, el('div.caption', {}, el('h2', {}, 'Transfers'), total), list, hint));
  const trackTransfers = transferTracker();

  function update(/** @type {Moment} */ moment) {
    const {sku} = moment;
    const transfers = trackTransfers(moment);
    element.hidden = Boolean(sku.components) || !isTracked(sku) || sku.buckets.length < 2;
    if (element.hidden) return;

    failover.update(moment);
    const sizes = sku.buckets.map(sizeOf);
    const scale = Math.max(1, ...sizes, SCALE_HEADROOM * sum(sizes) / sizes.length);
    const recent = transfers.filter((transfer) => isRecent(transfer, moment));
    const views = sku.buckets.map((bucket) => ({
      ...bucket,
      scale,
      leader: moment.cluster.shards[bucket.shard]?.leader,
      change: netChange(bucket.shard, recent),
    }));
    keyed(rows, views, (view) => view.shard, bucketRow);
    const newest = recent.filter((transfer) => transfer.at === recent[0].at);
    keyed(arrows, newest, keyOf, (transfer) => transferArrow(transfer, sku.buckets));
    keyed(list, transfers.slice(0, LISTED_TRANSFERS), keyOf, transferItem);
    if (moment.uncounted) return;
    text(total, `${units(unitsIn(moment.flows))} in total`);
    text(hint, describeUnlisted(transfers, moment.flows));
  }
  return {element, update};
}

// describeUnlisted returns the text below the list of transfers, while the list has room for it. The totals include the
// initial distribution of the stock.
function describeUnlisted(/** @type {Transfer[]} */ transfers, /** @type {Flow[]} */ totals) {
  if (transfers.length === 0) return 'When a bucket runs empty, it receives leftover units from another. New transfers appear here.';
  const earlier = unitsIn(totals) - unitsIn(transfers);
  return earlier > 0 && transfers.length < LISTED_TRANSFERS ? `${count(earlier)} distributed earlier` : '';
}

function isRecent(/** @type {Transfer} */ transfer, /** @type {Moment} */ moment) {
  return Date.parse(moment.at) - transfer.at < HIGHLIGHT_MS;
}

// netChange returns the units that a shard has received in some transfers, minus those that it has sent.
function netChange(/** @type {number} */ shard, /** @type {Transfer[]} */ transfers) {
  return unitsIn(transfers.filter(({to}) => to === shard)) - unitsIn(transfers.filter(({from}) => from === shard));
}

// transferTracker returns a function that takes each update, and returns the SKU's latest transfers, newest first. An
// update has only the total for each pair of shards, so a transfer is an increase of that total.
function transferTracker() {
  /** @type {Moment | undefined} */
  let previous;
  /** @type {Transfer[]} */
  let transfers = [];
  return (/** @type {Moment} */ moment) => {
    if (moment.uncounted) return transfers; // The update repeats the last stock levels, and has no totals.
    const at = Date.parse(moment.at);
    if (previous?.sku.sku !== moment.sku.sku) {
      transfers = [];
    } else if (at - Date.parse(previous.at) <= MAX_UPDATE_GAP_MS) {
      const totals = new Map(previous.flows.map((flow) => [routeOf(flow), flow.units]));
      const added = moment.flows
        .map((flow) => ({...flow, at, units: flow.units - (totals.get(routeOf(flow)) ?? 0)}))
        .filter((transfer) => transfer.units > 0)
        .sort((a, b) => b.units - a.units);
      transfers = [...added, ...transfers].filter((transfer, i) => i < LISTED_TRANSFERS || isRecent(transfer, moment));
    }
    previous = moment;
    return transfers;
  };
}

// bucketRow shows one bucket. All bars have the same scale, so a transfer shortens one bar and lengthens another.
function bucketRow(/** @type {Bucket} */ {shard}) {
  const leader = el('span.note');
  const pieces = BUCKET_PARTS.map((part) => el(`i.${part.color}`));
  const available = el('b');
  const change = el('span.bucket-change');
  const element = el('li.bucket', {},
    el('div.bucket-name', {}, el('b', {}, `Shard ${shard}`), ' ', leader),
    el('div.bucket-bar', {'aria-hidden': 'true'}, ...pieces),
    el('div.bucket-units', {}, el('span', {}, available, ' available'), ' ', change));

  function update(/** @type {Bucket & {scale: number, leader?: string, change: number}} */ view) {
    text(leader, view.leader ? `Leader: ${view.leader}` : 'No leader');
    leader.title = leader.textContent; // A long name is cut off.
    leader.classList.toggle('bad', !view.leader);
    const levels = {...view, in_transit: 0}; // Units in transit are in no bucket.
    for (const [i, part] of BUCKET_PARTS.entries()) pieces[i].style.width = `${100 * part.of(levels) / view.scale}%`;
    text(available, count(view.available));
    text(change, describeChange(view.change));
  }
  return {element, update};
}

function describeChange(/** @type {number} */ change) {
  if (change === 0) return '';
  return change > 0 ? `+${count(change)} received` : `−${count(-change)} sent`;
}

// transferArrow points from the row of the source to the row of the destination.
function transferArrow(/** @type {Transfer} */ {from, to}, /** @type {Bucket[]} */ buckets) {
  const [source, destination] = [from, to].map((shard) => buckets.findIndex((bucket) => bucket.shard === shard));
  const element = el(source < destination ? 'div.transfer-arrow' : 'div.transfer-arrow.upward');
  element.style.setProperty('--first-row', Math.min(source, destination));
  element.style.setProperty('--rows', Math.abs(source - destination));
  return {element};
}

function transferItem(/** @type {Transfer} */ transfer) {
  const what = el('span', {}, el('b', {}, count(transfer.units)), ` from shard ${transfer.from} to ${transfer.to}`);
  return {element: el('li', {}, what, ' ', el('span.note', {}, clock(transfer.at)))};
}

// Stopping all sales, and the red line that says so on every page.
import {ask, el, json, say, soon, text} from './ui.js';
import {pendingShards, tell} from './actions.js';

async function set(what, done) {
  const s = await json('POST', `v1/cluster/${what}-sales`, {body: {}});
  if (s.by_sku) { tell(s.by_sku, 'paused individually because the cluster upgrade is not finalized'); return; }
  say(s.pending_shards ? `${done}. ${pendingShards(s.pending_shards)}` : `${done}.`, Boolean(s.pending_shards));
  showStop(s.stopped ? s : null);
  dispatchEvent(new Event('changed'));
}

export const stopButton = () => el('button.as-admin.stop', {onclick: () => ask({
  title: 'Stop all sales?', text: 'New reservations are rejected for every SKU until you resume sales. Buyers can still pay for existing reservations.', send: 'Stop all sales', done: () => set('stop', 'All sales stopped'),
})}, 'Stop all sales');

const said = el('b');
const line = el('p.stopped', {hidden: true, role: 'alert'}, said, el('button.as-admin', {onclick: () => ask({
  title: 'Resume all sales?', text: 'SKUs that were paused individually stay paused.', send: 'Resume all sales', done: () => set('resume', 'Sales resumed'),
})}, 'Resume'));
document.querySelector('header').append(line);

// showStop shows since when all sales are stopped, or nothing.
export function showStop(/** @type {{since: string, by: string} | null | undefined} */ s) {
  line.hidden = !s;
  if (s) text(said, `All sales are stopped (since ${soon(s.since)}${s.by === 'unknown' ? '' : `, by ${s.by.replace(/^token /, '')}`}).`);
}

// Stopping all sales, and the red line that says so on every page.
import {ask, el, json, say, soon, text} from './ui.js';
import {tell} from './actions.js';

async function set(what, done) {
  const s = await json('POST', `v1/cluster/${what}-sales`, {body: {}});
  if (s.by_sku) { tell(s.by_sku, 'paused one by one, because the upgrade of the cluster is not finished'); return; }
  say(s.pending_shards ? `${done}, but shard ${s.pending_shards.join(', ')} did not answer: it follows as soon as it can.` : `${done}.`, Boolean(s.pending_shards));
  showStop(s.stopped ? s : null);
  dispatchEvent(new Event('changed'));
}

export const stopButton = () => el('button.as-admin.stop', {onclick: () => ask({
  title: 'Stop all sales?', text: 'Nobody can reserve any SKU until somebody resumes. What buyers hold they can still pay.', send: 'Stop all sales', done: () => set('stop', 'All sales are stopped'),
})}, 'Stop all sales');

const said = el('b');
const line = el('p.stopped', {hidden: true, role: 'alert'}, said, el('button.as-admin', {onclick: () => ask({
  title: 'Resume all sales?', text: 'SKUs that were paused themselves stay paused.', send: 'Resume all sales', done: () => set('resume', 'Sales are resumed'),
})}, 'Resume'));
document.querySelector('header').append(line);

// showStop shows since when all sales are stopped, or nothing.
export function showStop(/** @type {{since: string, by: string} | null | undefined} */ s) {
  line.hidden = !s;
  if (s) text(said, `All sales are stopped, since ${soon(s.since)}${s.by === 'unknown' ? '' : `, by ${s.by.replace(/^token /, '')}`}.`);
}

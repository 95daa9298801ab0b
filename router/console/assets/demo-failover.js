// @ts-check
// The demo's button that causes a failover. While a node is down, the button restarts it instead, because a second
// failure would stop all sales.
import {attempt, el, request, say, text} from './ui.js';

/** @typedef {{demo?: boolean, node: string, sku: {buckets: {shard: number}[]},
 *   cluster: {nodes: {id: string, alive: boolean}[], shards: {leader?: string}[]}}} Moment */

/** @typedef {{label: string, path: string, result: string}} Action */

/**
 * nextAction returns the button's action, or null if it has none. It spares the node that serves the console. That node
 * can lead all shards for a minute or more, because a node that has failed repeatedly must wait before it leads again.
 * @param {Moment} moment
 * @returns {Action | null}
 */
function nextAction({node, sku, cluster}) {
  const down = cluster.nodes.find(({alive}) => !alive)?.id;
  if (down) return {label: `Restart ${down}`, path: `${down}/start`, result: `Restarted ${down}.`};

  const leaders = sku.buckets.map(({shard}) => ({shard, leader: cluster.shards[shard]?.leader}));
  const victim = leaders.find(({leader}) => leader && leader !== node);
  if (victim) {
    const result = `Killed ${victim.leader}, the leader of shard ${victim.shard}. Another node takes over.`;
    return {label: 'Kill the leader', path: `${victim.leader}/kill`, result};
  }

  const follower = cluster.nodes.find(({id}) => id !== node)?.id;
  if (!follower) return null;
  const result = `Killed the follower ${follower}. The only leader is ${node}, which serves this console.`;
  return {label: 'Kill a follower', path: `${follower}/kill`, result};
}

async function perform(/** @type {Action | null} */ action) {
  if (!action) return;
  await request('POST', `v1/demo/${action.path}`);
  say(action.result);
}

// failoverButton returns the button, which is hidden outside the demo.
export function failoverButton() {
  /** @type {Action | null} */
  let action = null;
  const element = el('button.main.as-admin.no-print', {hidden: true, onclick: () => attempt(element, () => perform(action))});

  function update(/** @type {Moment} */ moment) {
    action = moment.demo ? nextAction(moment) : null;
    element.hidden = !action;
    text(element, action?.label ?? '');
  }
  return {element, update};
}

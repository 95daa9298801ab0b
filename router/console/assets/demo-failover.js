// @ts-check
// The demo's button that causes a failover. While a node is down, the button restarts it instead, because a second
// failure would stop all sales.
import {attempt, el, request, say, text} from './ui.js';

/** @typedef {{demo?: boolean, node: string, sku: {buckets: {shard: number}[]},
 *   cluster: {nodes: {id: string, alive: boolean}[], shards: {leader?: string}[]}}} Moment */

// killLeader kills the leader of one of the SKU's shards. It spares the node that serves the console.
async function killLeader(/** @type {Moment} */ {node, sku, cluster}) {
  const leaders = sku.buckets.map(({shard}) => ({shard, leader: cluster.shards[shard]?.leader}));
  const victim = leaders.find(({leader}) => leader && leader !== node);
  if (!victim) throw new Error(`No node was killed, because the only leader is ${node}, which serves this console. Try again in a few seconds.`);
  await request('POST', `v1/demo/${victim.leader}/kill`);
  say(`Killed ${victim.leader}, the leader of shard ${victim.shard}. Another node takes over.`);
}

// failoverButton returns the button, which is hidden outside the demo.
export function failoverButton() {
  /** @type {Moment} */
  let latest;
  const downNode = () => latest.cluster.nodes.find((node) => !node.alive)?.id;
  const act = () => (downNode() ? request('POST', `v1/demo/${downNode()}/start`) : killLeader(latest));
  const element = el('button.main.as-admin.no-print', {hidden: true, onclick: () => attempt(element, act)});

  function update(/** @type {Moment} */ moment) {
    latest = moment;
    element.hidden = !moment.demo;
    text(element, downNode() ? `Restart ${downNode()}` : 'Kill the leader');
  }
  return {element, update};
}

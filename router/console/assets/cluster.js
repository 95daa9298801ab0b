// The cluster: what is wrong, which node leads what, and how to move it.
import {ask, count, el, json, keyed, say, text, trouble} from './ui.js';
import {stopButton} from './sales.js';

// doing says what is under way. Nodes that are awaited are a problem, and told as one.
const doing = {
  fills: (o) => `Copying shard ${o.shard} to ${o.node}: ${o.percent}%`,
  drops: (o) => `Removing the old replica of shard ${o.shard} from ${o.node}`,
  leads: (o) => `Transferring leadership of shard ${o.shard} to ${o.node}`,
  leaves: (o) => `Removing ${o.node} from the cluster`,
  missing: (o) => `Waiting for a new node to replace ${o.node}, which lost its data`,
};

export function cluster() {
  const problems = el('ul.problems');
  const under = el('ul.under-way');
  const heads = el('tr');
  const rows = el('tbody');
  return {
    title: 'Cluster', sku: '',
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Cluster'), stopButton()), problems, under,
      el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Nodes and shards'}, el('table.matrix', {}, el('thead', {}, heads), rows)),
      el('p.legend', {}, el('span', {}, el('i.leads'), 'Leader'), el('span', {}, el('i.follows'), 'Follower'), el('span', {}, el('i.behind'), 'Lagging follower (log entries behind)'))),
    update(m) {
      const {nodes, shards} = m.cluster;
      keyed(problems, m.problems, (p) => JSON.stringify(p), (p) => ({element: el(`li${p.severe ? '.severe' : p.note ? '.known' : ''}`, {}, ...trouble({...p, demo: m.demo}))}));
      keyed(under, m.operations.filter((o) => o.kind !== 'awaited'), (o) => `${o.kind} ${o.node} ${o.shard}`, () => {
        const line = el('li');
        return {element: line, update: (o) => text(line, doing[o.kind]?.(o) ?? o.kind)};
      });
      keyed(heads, ['node', ...shards, 'do'], (h) => h.shard ?? h, (h) => {
        const term = el('span.note');
        return h.term === undefined ? {element: h === 'node' ? el('th', {scope: 'col'}, 'Node') : el('td')}
          : {element: el('th', {scope: 'col'}, `Shard ${h.shard}`, term), update: (s) => text(term, s.idle ? 'inactive' : '')};
      });
      keyed(rows, nodes, (n) => n.id, (n) => row(n.id, m));
      for (const r of rows.kept.values()) r.fill(m);
    },
  };
}

// row is a node, with a cell for each shard.
function row(id) {
  const [state, address] = [el('span.state'), el('span.note')];
  const drain = el('button.as-admin', {onclick() {
    const {way} = drain;
    const out = way === 'drain';
    ask({
      title: out ? `Drain ${id}?` : `Undrain ${id}?`, send: out ? 'Drain node' : 'Undrain node',
      text: out ? `Node ${id} transfers leadership of its shards to other nodes, so that you can restart it without interrupting sales.` : `Node ${id} will be able to lead shards again.`,
      done: async () => {
        await json('POST', `v1/cluster/nodes/${encodeURIComponent(id)}/${way}`);
        say(out ? `Draining ${id}. Restart it when this page shows no operations in progress.` : `Node ${id} can lead shards again.`);
      },
    });
  }});
  const name = el('th', {scope: 'row'}, el('b', {}, id), state, address);
  const last = el('td', {}, drain);
  const element = el('tr', {}, name, last);
  const cells = new Map();
  return {element, fill({cluster}) {
    const n = cluster.nodes.find((node) => node.id === id);
    if (!n) return;
    text(state, n.alive ? (n.state === 'serving' ? '' : n.state) : 'unreachable');
    state.classList.toggle('bad', !n.alive);
    text(address, [n.ops, n.zone, n.version].filter(Boolean).join(' · '));
    drain.way = n.state === 'drained' ? 'undrain' : 'drain';
    drain.hidden = !n.alive;
    text(drain, n.state === 'drained' ? 'Undrain' : 'Drain');
    drain.ariaLabel = `${drain.textContent} ${id}`;
    for (const shard of cluster.shards) {
      if (!cells.has(shard.shard)) {
        const made = cell(id, shard.shard);
        cells.set(shard.shard, made);
        element.insertBefore(made.element, last);
      }
      cells.get(shard.shard).update(shard, n);
    }
  }};
}

// cell is a node's replica of a shard. One that follows can be made to lead.
function cell(node, number) {
  const mark = el('button.as-admin', {onclick: () => ask({
    title: `Transfer leadership of shard ${number} to ${node}?`, text: 'Requests to this shard are delayed briefly during the transfer.', send: 'Transfer leadership',
    done: async () => {
      await json('POST', `v1/cluster/shards/${number}/handoff?to=${encodeURIComponent(node)}`);
      say(`Transferring leadership of shard ${number} to ${node}.`);
    },
  })});
  return {element: el('td', {}, mark), update(shard, n) {
    const replica = shard.replicas.find((r) => r.node === node);
    const behind = replica ? shard.commit_index - replica.applied_index : 0;
    const leads = shard.leader === node;
    const kind = !shard.voters.includes(node) ? 'none' : !n.alive ? 'gone' : leads ? 'leads' : behind > 512 ? 'behind' : 'follows';
    mark.className = `${kind} as-admin`;
    mark.hidden = kind === 'none';
    mark.disabled = leads || !n.alive;
    text(mark, kind === 'behind' ? count(behind) : '');
    mark.title = {leads: `${node} leads shard ${number}`, follows: `Make ${node} the leader of shard ${number}`, behind: `${count(behind)} log entries behind`, gone: `${node} is unreachable`, none: ''}[kind];
    if (mark.getAttribute('aria-label') !== mark.title) mark.setAttribute('aria-label', mark.title);
  }};
}

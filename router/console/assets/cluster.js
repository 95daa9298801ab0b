// The cluster: what is wrong, which node leads what, and how to move it.
import {ask, count, el, keyed, say, text, trouble} from './ui.js';
import {moveLeaders, nodeTable, routerTable} from './cluster-members.js';
import {stopButton} from './sales.js';
import {hasRole} from './who.js';

// doing says what is under way. Nodes that are awaited are a problem, and told as one.
const doing = {
  fills: (o) => `Copying ${o.event_history ? 'the event history of ' : ''}shard ${o.shard} to ${o.node}: ${o.percent}%`,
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
  const [members, routers] = [nodeTable(), routerTable()];
  return {
    title: 'Cluster', sku: '',
    element: el('div', {}, el('div.headline', {}, el('h1', {}, 'Cluster'), stopButton()), problems, under, members.element,
      el('section', {}, el('h2', {}, 'Shards'), el('div.scroll.card', {tabIndex: 0, role: 'group', ariaLabel: 'Nodes and shards'}, el('table.matrix', {}, el('thead', {}, heads), rows)),
      el('p.legend', {}, el('span', {}, el('i.leads'), 'Leader'), el('span', {}, el('i.follows'), 'Follower'), el('span', {}, el('i.behind'), 'Lagging follower (log entries behind)'),
        el('span', {}, el('i.gone'), 'Unreachable'))), routers.element),
    update(m) {
      const {nodes, shards} = m.cluster;
      keyed(problems, m.problems, (p) => JSON.stringify(p), (p) => ({element: el(`li${p.severe ? '.severe' : p.note ? '.known' : ''}`, {}, ...trouble({...p, demo: m.demo}))}));
      keyed(under, m.operations.filter((o) => o.kind !== 'awaited'), (o) => `${o.kind} ${o.node} ${o.shard}`, () => {
        const line = el('li');
        return {element: line, update: (o) => text(line, doing[o.kind]?.(o) ?? o.kind)};
      });
      members.update(nodes, m.at);
      routers.update(m.cluster.routers ?? [], m.at);
      keyed(heads, ['node', ...shards], (h) => h.shard ?? h, (h) => (h === 'node' ? {element: el('th', {scope: 'col'}, 'Node')} : heading(h.shard)));
      keyed(rows, nodes, (n) => n.id, (n) => row(n.id, m));
      for (const r of rows.kept.values()) r.fill(m);
    },
  };
}

// heading names a shard, and the node to which its leadership is pinned.
function heading(number) {
  const note = el('span.note');
  const unpin = el('button.plain.as-admin', {ariaLabel: `Unpin shard ${number}`, onclick: () => ask({
    title: `Unpin the leader of shard ${number}?`, text: 'Leadership moves to another node, and Stockade places this shard’s leader automatically again.', send: 'Unpin leader',
    done: async () => {
      await moveLeaders(`v1/cluster/shards/${number}/handoff`);
      say(`The leader of shard ${number} is no longer pinned.`);
    },
  })}, 'Unpin');
  return {element: el('th', {scope: 'col'}, `Shard ${number}`, note, unpin), update(s) {
    text(note, [s.idle && 'inactive', s.pinned_leader && `pinned to ${s.pinned_leader}`].filter(Boolean).join(', '));
    unpin.hidden = !s.pinned_leader;
  }};
}

// row is a node, with a cell for each shard.
function row(id) {
  const element = el('tr', {}, el('th', {scope: 'row'}, el('b', {}, id)));
  const cells = new Map();
  return {element, fill({cluster}) {
    const n = cluster.nodes.find((node) => node.id === id);
    if (!n) return;
    for (const shard of cluster.shards) {
      if (!cells.has(shard.shard)) {
        const made = cell(id, shard.shard);
        cells.set(shard.shard, made);
        element.append(made.element);
      }
      cells.get(shard.shard).update(shard, n);
    }
  }};
}

// cell is a node's replica of a shard. One that follows can be made to lead.
function cell(node, number) {
  const mark = el('button', {onclick: () => ask({
    title: `Transfer leadership of shard ${number} to ${node}?`, text: `Requests to this shard are delayed briefly during the transfer. Leadership is then pinned to ${node}, and stays there while the node is healthy.`, send: 'Transfer leadership',
    done: async () => {
      await moveLeaders(`v1/cluster/shards/${number}/handoff?to=${encodeURIComponent(node)}`);
      say(`Transferring leadership of shard ${number} to ${node}.`);
    },
  })});
  return {element: el('td', {}, mark), update(shard, n) {
    const replica = shard.replicas.find((r) => r.node === node);
    const behind = replica ? shard.commit_index - replica.applied_index : 0;
    const leads = shard.leader === node;
    const kind = !shard.voters.includes(node) ? 'none' : !n.alive || n.lost_files ? 'gone' : leads ? 'leads' : behind > 512 ? 'behind' : 'follows';
    mark.className = kind;
    mark.hidden = kind === 'none';
    mark.disabled = leads || kind === 'gone' || !hasRole('admin');
    text(mark, kind === 'behind' ? count(behind) : '');
    mark.title = {leads: `${node} leads shard ${number}`, follows: hasRole('admin') ? `Make ${node} the leader of shard ${number}` : `${node} follows shard ${number}`, behind: `${count(behind)} log entries behind`, gone: n.alive ? `${node} has lost data files` : `${node} is unreachable`, none: ''}[kind];
    if (mark.getAttribute('aria-label') !== mark.title) mark.setAttribute('aria-label', mark.title);
  }};
}

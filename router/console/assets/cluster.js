// The cluster: what is wrong, which node leads what, and how to move it.
import {ask, count, el, json, keyed, say, text, trouble} from './ui.js';
import {stopButton} from './sales.js';

// doing says what is under way. Nodes that are awaited are a problem, and told as one.
const doing = {
  fills: (o) => `${o.node} gets a replica of shard ${o.shard}: ${o.percent} %`,
  drops: (o) => `shard ${o.shard} gives up its old replica on ${o.node}`,
  leads: (o) => `${o.node} is to lead shard ${o.shard}`,
  leaves: (o) => `${o.node} leaves the cluster`,
  missing: (o) => `${o.node} has lost its data, and waits for a new node`,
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
      el('p.legend', {}, el('span', {}, el('i.leads'), 'leads the shard'), el('span', {}, el('i.follows'), 'has a copy'), el('span', {}, el('i.behind'), 'is behind, by so many log entries'))),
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
          : {element: el('th', {scope: 'col'}, `Shard ${h.shard}`, term), update: (s) => text(term, s.idle ? 'not in use' : '')};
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
      title: out ? `Drain ${id}?` : `Take ${id} back?`, send: out ? 'Drain it' : 'Take it back',
      text: out ? `Other nodes lead its shards then, and ${id} can be restarted without being missed. Sales go on.` : `${id} leads shards again.`,
      done: async () => {
        await json('POST', `v1/cluster/nodes/${encodeURIComponent(id)}/${way}`);
        say(out ? `${id} hands its shards over. Restart it when nothing is under way any more.` : `${id} leads shards again.`);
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
    text(state, n.alive ? (n.state === 'serving' ? '' : n.state) : 'does not answer');
    state.classList.toggle('bad', !n.alive);
    text(address, [n.ops, n.zone, n.version].filter(Boolean).join(' · '));
    drain.way = n.state === 'drained' ? 'undrain' : 'drain';
    drain.hidden = !n.alive;
    text(drain, n.state === 'drained' ? 'Take back' : 'Drain');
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
    title: `Let ${node} lead shard ${number}?`, text: 'Buyers wait for a moment while it changes hands.', send: 'Hand it over',
    done: async () => {
      await json('POST', `v1/cluster/shards/${number}/handoff?to=${encodeURIComponent(node)}`);
      say(`Shard ${number} goes to ${node}.`);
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
    mark.title = {leads: `${node} leads shard ${number}`, follows: `Let ${node} lead shard ${number}`, behind: `${count(behind)} log entries behind`, gone: `${node} does not answer`, none: ''}[kind];
    if (mark.getAttribute('aria-label') !== mark.title) mark.setAttribute('aria-label', mark.title);
  }};
}

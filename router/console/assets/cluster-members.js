// The tables of the nodes and the standalone routers on the Cluster page.
import {badge} from './badges.js';
import {ask, count, duration, el, json, keyed, say, text} from './ui.js';

// These limits only highlight a value. The server's problem list has the warnings.
const SLOW_FSYNC_MS = 30;
const MIN_DISK_FREE_RATIO = 0.1;

const UNKNOWN = '–'; // A member that is down does not report its figures.
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
const significantDigits = new Intl.NumberFormat(undefined, {maximumSignificantDigits: 3});

function bytes(amount) {
  const power = Math.min(Math.floor(Math.log2(Math.max(amount, 1)) / 10), BYTE_UNITS.length - 1);
  return `${significantDigits.format(amount / 1024 ** power)}\u00a0${BYTE_UNITS[power]}`;
}

const percent = (ratio) => `${count(100 * ratio)}%`;

// A column's "of" function returns {value, note, isBad} for a member, or null if the figure is unknown.
const DISK = {
  heading: 'Disk space',
  of({disk_free_bytes: free = 0, disk_total_bytes: total, disk_error: error}) {
    if (error) return {value: 'Measurement failed', note: error, isBad: true};
    if (!total) return null;
    const note = `${percent(1 - free / total)} of ${bytes(total)} used`;
    return {value: `${bytes(free)} free`, note, isBad: free / total < MIN_DISK_FREE_RATIO};
  },
};
const MEMORY = {
  heading: 'Memory',
  of({memory_bytes: used, memory_used: ratio}) {
    if (!used) return null;
    return {value: bytes(used), note: ratio ? `${percent(ratio)} of budget used` : '', isBad: ratio >= 1};
  },
};
const FSYNC = {
  heading: 'Fsync latency',
  of: ({fsync_ms: ms, slow_disk: isSlow}) => (ms ? {value: latency(ms), isBad: isSlow || ms > SLOW_FSYNC_MS} : null),
};
const ROUND_TRIP = {
  heading: 'Round trip',
  of: ({round_trip_ms: ms}) => (ms ? {value: latency(ms)} : null),
};
const UPTIME = {
  heading: 'Uptime',
  of({alive, started_at: startedAt}, now) {
    if (!alive || !startedAt) return null;
    const seconds = Math.max(1, Math.round((now - Date.parse(startedAt)) / 1000));
    return {value: duration(1000 * seconds)};
  },
};

const latency = (ms) => (ms < 0.1 ? `< ${duration(0.1)}` : duration(ms));

function memberStatus(member) {
  if (member.fault?.disk_full) return {label: 'Disk full', tone: 'critical'};
  if (member.state === 'lost') return {label: 'Lost', tone: 'critical'};
  if (!member.alive) return {label: 'Unreachable', tone: 'critical'};
  if (member.lost_files) return {label: 'Files lost', tone: 'critical'};
  if (member.cannot_connect) return {label: 'Cannot connect', tone: 'critical'};
  if (member.slow_disk) return {label: 'Slow disk', tone: 'warning'};
  if (member.state === 'drained') return {label: 'Drained', tone: 'neutral'};
  if (member.state === 'leaving') return {label: 'Leaving', tone: 'info'};
  return {label: 'Up', tone: 'success'};
}

function figureCell(column) {
  const value = el('span');
  const note = el('small.note');
  const element = el('td', {}, value, note);
  element.dataset.label = column.heading; // Phones show a row as a list of labeled values.
  return {
    element,
    update(member, now) {
      const figure = column.of(member, now);
      text(value, figure?.value ?? UNKNOWN);
      text(note, figure?.note ?? '');
      value.classList.toggle('bad', Boolean(figure?.isBad));
    },
  };
}

// moveLeaders sends a request that moves leadership. Its timeout lets a leader of shard 0 with a slow disk give way.
export const moveLeaders = (path) => json('POST', path, {headers: {'X-Timeout-Ms': '30000'}});

function confirmDrain(id, isDrained) {
  const send = (action) => moveLeaders(`v1/cluster/nodes/${encodeURIComponent(id)}/${action}`);
  if (isDrained) {
    ask({
      title: `Undrain ${id}?`,
      text: `Node ${id} will be able to lead shards again.`,
      send: 'Undrain node',
      async done() {
        await send('undrain');
        say(`Node ${id} can lead shards again.`);
      },
    });
    return;
  }
  ask({
    title: `Drain ${id}?`,
    text: `Node ${id} transfers leadership of its shards to other nodes, so that you can restart it without ` +
      'interrupting sales.',
    send: 'Drain node',
    async done() {
      await send('drain');
      say(`Draining ${id}. Restart it when this page shows no operations in progress.`);
    },
  });
}

function drainCell(id) {
  let isDrained = false;
  const button = el('button.as-admin', {onclick: () => confirmDrain(id, isDrained)});
  return {
    element: el('td.row-action', {}, button),
    update(node) {
      isDrained = node.state === 'drained';
      // The dialog advises a restart, which would discard the data of a node that has lost its files.
      button.hidden = !node.alive || Boolean(node.lost_files);
      text(button, isDrained ? 'Undrain' : 'Drain');
      button.ariaLabel = `${button.textContent} ${id}`;
    },
  };
}

// memberTable returns a section with a row for each member. actionCell, if given, creates the last cell of a row.
function memberTable({title, memberHeading, columns, actionCell}) {
  let now = 0;

  function row({id}) {
    const address = el('small.note');
    const status = badge();
    const cells = columns.map(figureCell);
    if (actionCell) cells.push(actionCell(id));
    const name = el('th', {scope: 'row'}, el('b', {}, id), address);
    return {
      element: el('tr', {}, name, el('td.member-status', {}, status.element), ...cells.map((cell) => cell.element)),
      update(member) {
        text(address, [member.ops, member.zone, member.version].filter(Boolean).join(' · '));
        status.update(memberStatus(member));
        for (const cell of cells) cell.update(member, now);
      },
    };
  }

  const headings = [memberHeading, 'Status', ...columns.map((column) => column.heading)];
  const head = el('tr', {}, ...headings.map((heading) => el('th', {scope: 'col'}, heading)), actionCell && el('td'));
  const rows = el('tbody');
  const table = el('table.members', {}, el('thead', {}, head), rows);
  const element = el('section', {hidden: true}, el('h2', {}, title),
    el('div.scroll.card', {tabIndex: 0, role: 'group', ariaLabel: title}, table));
  return {
    element,

    // update shows the members as of the server's time "at".
    update(members, at) {
      now = Date.parse(at);
      element.hidden = members.length === 0;
      keyed(rows, members, (member) => member.id, row);
    },
  };
}

export const nodeTable = () => memberTable({
  title: 'Nodes',
  memberHeading: 'Node',
  columns: [DISK, MEMORY, FSYNC, ROUND_TRIP, UPTIME],
  actionCell: drainCell,
});

export const routerTable = () => memberTable({title: 'Standalone routers', memberHeading: 'Router', columns: [UPTIME]});

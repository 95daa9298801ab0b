// The first page: the product that sells most, what is asked for, how fast it is answered, and whether
// every unit is accounted for. A product is a limit group, or a SKU.
import {attempt, clock, count, duration, el, keyed, rate, request, skuLink, text, units} from './ui.js';
import {PRODUCT_SCOPE, live, shownSKUs, watch} from './live.js';
import {chart, legend} from './charts.js';
import {buttons, single} from './actions.js';
import {link} from './after.js';
import {bucketsPanel, placeBuckets} from './buckets.js';
import {drawsPanel} from './draws-panel.js';
import {formerGroupList} from './former-group.js';
import {groupListLink, groupReportLink, groupSaleLink, groupTarget, groupWallLink} from './limit-group.js';
import {nameOfGroup, productNameOf} from './product-name.js';
import {salesSummary} from './sales-summary.js';
import {stopButton} from './sales.js';
import {sizesTable} from './sizes.js';
import {curve, hero, list} from './stock.js';

const asked = [
  {color: 'held', name: 'reserved', of: (s) => s.reserved},
  {color: 'none', name: 'out of stock', of: (s) => s.sold_out},
  {color: 'rule', name: 'rejected', of: (s) => s.refused},
  {color: 'bad', name: 'failed', of: (s) => s.failed},
];
const total = (s) => s.reserved + s.sold_out + s.refused + s.failed;

const took = [
  {color: 'ink', name: 'p99', of: (s) => s.p99_ms || null, line: 2},
  {color: 'half', name: 'p50', of: (s) => s.p50_ms || null, line: 2},
];

// figure is a chart below its name, the value of now, and a legend that follows the cursor and says its time.
function figure(name, layers, {show, value, unit, format, summary, incrs}) {
  const now = el('b.value');
  const key = legend(layers.map((l) => ({...l, show: (s) => show(l.of(s) ?? 0)})));
  let under = null;
  const last = () => live.seconds.at(-2) ?? live.seconds.at(-1); // the newest may lack a slow node
  const fill = () => key.update(under ?? last(), under ? clock(1000 * under.at) : '');
  const c = chart({layers, height: 170, label: name, format, incrs, onPoint: (s) => { under = s; fill(); }});
  return {
    element: el('section.figure', {}, el('h2', {}, name), el('p.now', {}, now, ` ${unit}`), key.element, c.element),
    update() { const s = last(); fill(); text(now, s ? value(s) : '–'); c.update(summary(s)); },
    close: c.close,
  };
}

const STAY = 30_000; // milliseconds for which the page keeps a SKU, and keeps it after somebody was at its buttons

// sale returns the page. It stays with the limit group pinnedGroup, if there is one.
export function sale(pinnedGroup = '') {
  const scope = pinnedGroup ? `limit_group=${encodeURIComponent(pinnedGroup)}` : PRODUCT_SCOPE;
  const name = el('a');
  let group = ''; // The name of the limit group that is shown.
  const wallboard = el('button', {onclick: () => location.assign(groupWallLink(group))}, 'Open wallboard');
  const act = buttons(['Restock', 'Limit'], ['Drop', 'Opens', 'Ends', wallboard]);
  const top = hero(el('h1', {}, name), act.element);
  const sizes = sizesTable();
  const unlisted = unlistedGroupNotice();
  const whole = el('a', {}, 'View sale report');
  const through = curve();
  const requests = figure('Reservation requests, all SKUs', asked, {show: count, value: (s) => rate(total(s)), unit: 'per second', format: count, summary: (s) => (s ? `${count(total(s))} per second` : 'No requests')});
  const times = figure('Reservation latency', took, {show: (ms) => (ms ? duration(ms) : '–'), value: (s) => (s.p99_ms ? duration(s.p99_ms) : '–'), unit: 'p99', format: (ms) => (ms >= 1000 ? `${ms / 1000} s` : `${ms} ms`), incrs: [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000], summary: (s) => (s?.p99_ms ? `p99 ${duration(s.p99_ms)}` : 'No requests')});
  const promise = audit();
  const who = nodes();
  const others = list();
  const also = el('section', {}, el('h2', {}, 'Also selling now'), others.element);
  const buckets = bucketsPanel();
  const draws = drawsPanel();
  const former = formerGroupList();
  const calm = quiet(draws, pinnedGroup, former);
  const together = el('p.together', {}, salesSummary(draws.ranInLast24Hours), ' ', el('a', {href: '#/totals'}, 'View reports'), stopButton());
  const heading = el('div', {hidden: true}, top.element, unlisted.element);
  const overview = el('div.overview', {}, heading, calm.element, draws.element, sizes.element);
  const side = el('div.side', {}, promise.element);
  const sales = el('div.wide-and-side', {}, el('section.figure', {}, el('h2', {}, 'Sell-through'), through.element, el('p', {}, whole)), side);
  const stoppedDemo = el('p.notice.warning', {hidden: true}, 'The demo’s buyers have stopped, because the cluster now requires an API token. ',
    'To watch them again, restart the demo without a data directory.');
  const selling = el('div', {hidden: true}, sales, el('div.halves', {}, requests.element, times.element), also);
  let [shown, until, touched] = ['', 0, 0]; // the SKU, till when it stays, and when somebody last moved to it
  let product = ''; // the address of the product that is shown
  for (const event of ['pointermove', 'pointerdown', 'focusin', 'keydown']) {
    for (const part of [top, sizes]) part.element.addEventListener(event, () => { touched = performance.now(); });
  }

  // keeps asks for the SKU that is shown by its name, until it may give way to what sells most. False: the moment is of another one, and comes too early.
  const keeps = (m) => {
    const stays = shown && (performance.now() < Math.max(until, touched + STAY) || act.element.matches(':hover') || act.element.querySelector(':focus-visible') || document.querySelector('dialog[open]'));
    const hasShown = shownSKUs(m).includes(shown);
    const wanted = stays ? shown : hasShown && shownSKUs(m).includes(m.busy[0]?.sku) ? live.sku : '';
    if (live.sku !== wanted) watch(wanted);
    return !stays || hasShown;
  };
  return {
    title: pinnedGroup ? `Sale of ${pinnedGroup}` : 'Sale', sku: '', scope, element: el('div', {}, together, stoppedDemo, overview, selling),
    update(m) {
      who.update(m);
      stoppedDemo.hidden = !(m.demo && m.viewer);
      if (m.scope !== scope || !shown && m.asked) return; // the first may be that of the page before
      if (!pinnedGroup && !keeps(m)) return;
      const address = m.group ? groupSaleLink(m.sku.sku) : skuLink(m.name);
      const turned = Boolean(shown) && address !== product;
      if (address !== product) until = performance.now() + STAY;
      [shown, product] = [m.name, address];
      draws.update(m.group ?? (m.sku ? [m.sku] : []));
      heading.hidden = !m.sku;
      selling.hidden = !m.sku;
      calm.element.hidden = !!m.sku;
      const placeOfNodes = m.sku ? side : calm.element; // During an outage, the demo's nodes must remain within reach.
      if (who.element.parentNode !== placeOfNodes) placeOfNodes.append(who.element);
      sizes.update(m.group);
      if (!m.sku) return calm.update(m);
      group = m.group ? m.sku.sku : '';
      if (pinnedGroup) former.remember(m.group ?? [m.sku]);
      text(name, m.group ? nameOfGroup(group, m.group) : productNameOf(m.sku) || m.sku.sku);
      name.href = address;
      top.update(m.sku, name.textContent === m.sku.sku ? '' : `${m.group ? 'Limit group' : 'SKU'} ${m.sku.sku}`);
      placeBuckets(buckets.element, sales, m.demo);
      through.update(m.sku);
      unlisted.update(m);
      act.update(m.group ? groupTarget(m.sku.sku, m.group) : single(m.sku), turned);
      act.more.hidden = !m.group;
      whole.href = m.group ? groupReportLink(m.sku.sku) : link(m.sku.sku);
      [buckets, requests, times, promise].forEach((part) => part.update(m));
      const rest = m.busy.filter((s) => !shownSKUs(m).includes(s.sku));
      also.hidden = !rest.length;
      others.update(rest);
    },
    close() { [through, requests, times].forEach((c) => c.close()); },
  };
}

// unlistedGroupNotice says that the page shows one SKU of a limit group, because the server cannot list the group.
function unlistedGroupNotice() {
  const [sentence, all] = [el('span'), el('a', {}, 'List the group’s SKUs')];
  const element = el('p.notice.group-notice', {hidden: true}, sentence, all);
  return {element, update(m) {
    element.hidden = !m.group_unlisted || !m.sku.limit_group;
    if (element.hidden) return;
    text(sentence, `This page shows and changes only one SKU of the limit group ${m.sku.limit_group}. The group has more than 100 SKUs.`);
    all.href = groupListLink(m.sku.limit_group);
  }};
}

// quiet is what there is to see when nothing sells.
function quiet(draws, pinnedGroup, former) {
  const [title, why] = [el('h1', {}, 'Loading…'), el('p')];
  return {element: el('section.empty', {}, title, why, former.element, el('p', {}, el('a', {href: '#/skus'}, 'View all SKUs'))), update(m) {
    const isDissolved = !m.uncounted && !m.group_unlisted && former.show();
    former.element.hidden = !isDissolved;
    if (m.uncounted) text(title, 'Live data is unavailable');
    else if (isDissolved) text(title, 'These SKUs no longer share a limit');
    else if (pinnedGroup) text(title, m.group_unlisted ? `The SKUs of ${pinnedGroup} can’t be listed right now` : `Limit group ${pinnedGroup} was not found`);
    else if (draws.isRunning()) text(title, 'A draw is running');
    else text(title, draws.isScheduled() ? 'A draw is scheduled' : 'No sales activity right now');
    why.hidden = Boolean(pinnedGroup) && !m.uncounted;
    text(why, m.uncounted ? `Stock levels can’t be read because ${m.uncounted}. This page updates when the cluster recovers.` : 'This page shows the busiest product as soon as reservation requests arrive.');
  }};
}

// audit shows the two promises: nothing is sold twice, and nothing is left lying about.
function audit() {
  const [over, stranded, how] = [el('b'), el('b'), el('p.note')];
  const element = el('section.audit', {}, el('h2', {}, 'Stock reconciliation'),
    el('dl', {}, el('div', {}, el('dt', {}, 'Oversold'), el('dd', {}, over)), el('div', {}, el('dt', {}, 'Stranded'), el('dd', {}, stranded))), how);
  return {element, update(m) {
    const sum = (key) => m.busy.reduce((n, s) => n + s[key], 0);
    for (const [e, n] of [[over, sum('oversold')], [stranded, sum('stranded')]]) {
      text(e, m.busy.length ? count(n) : '–');
      e.className = n ? 'bad' : '';
    }
    element.classList.toggle('fine', !sum('oversold') && !sum('stranded'));
    text(how, m.busy.length
      ? `Checked every second across all shards, for the ${units(m.busy.length, 'SKU')} selling now.`
      : m.uncounted ? `Unavailable because ${m.uncounted}.` : 'Runs every second while a SKU is selling. No SKU is selling right now.');
  }};
}

// nodes shows who does the work, while one of them is down. In a demo they are always shown, and can be killed.
function nodes() {
  const rows = el('ul.nodes');
  const hint = el('p.note', {hidden: true}, 'Kill a node during the sale to see failover in the charts.');
  const element = el('section', {}, el('h2', {}, 'Nodes'), rows, hint);
  return {element, update(m) {
    element.hidden = !m.demo && m.cluster.nodes.every((n) => n.alive);
    hint.hidden = !m.demo || !m.sku;
    keyed(rows, m.cluster.nodes, (n) => n.id, (node) => {
      const [role, name] = [el('span.role'), el('b', {}, node.id)];
      const button = el('button.as-admin', {hidden: true, onclick: () => attempt(button, () => request('POST', `v1/demo/${node.id}/${button.doing}`))});
      return {element: el('li', {}, name, role, button), update(n) {
        const leads = live.moment.cluster.shards.filter((s) => s.leader === n.id && !s.idle).length;
        text(role, n.alive ? `leads ${units(leads, 'shard')}` : 'unreachable');
        role.classList.toggle('bad', !n.alive);
        button.hidden = !live.moment.demo || n.id === live.moment.node;
        button.doing = n.alive ? 'kill' : 'start';
        text(button, n.alive ? `Kill ${n.id}` : `Start ${n.id}`);
      }};
    });
  }};
}

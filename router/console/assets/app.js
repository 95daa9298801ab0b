// Which page is shown, and what all pages have around them.
import {clock, text, trouble} from './ui.js';
import {keepFocusInPage} from './focus.js';
import {age, isMonitor, live, onNews, stale, watch} from './live.js';
import {abortPageReads} from './page-reads.js';
import {sale} from './sale.js';
import {startServerClock} from './server-clock.js';
import {sku} from './sku.js';
import {skus} from './skus.js';
import {cluster} from './cluster.js';
import {after} from './after.js';
import {diary} from './diary.js';
import {find} from './find.js';
import {showStop} from './sales.js';
import {wall} from './wall.js';
import {totals} from './totals.js';
import {docs} from './docs.js';
import {restricted} from './restricted.js';
import {signedOut} from './signed-out.js';
import {showUnknownViewer, showViewer} from './who.js';

const pages = [
  [/^$/, sale],
  [/^group\/(.+)$/, sale],
  [/^skus(?:\?.*)?$/, skus],
  [/^sku\/(.+)$/, sku],
  [/^cluster$/, cluster],
  [/^after\/([^?]+)/, after],
  [/^totals(?:\?.*)?$/, totals],
  [/^docs\/([^?#]+)[?#]?(.*)$/, docs],
  [/^diary(?:\?.*)?$/, diary],
  [/^find\/?(.*)$/, find],
  [/^group-wall\/(.+)$/, (name) => wall([], name)],
  [/^wall\/./, () => wall(location.hash.replace(/^#\/?wall\//, '').split('/').map(decoded))], // split first, because a SKU can contain a slash
];

// takeToken signs in with the token of a link for the wall. It goes to no server, and not into the history.
function takeToken() {
  const [passed, secret] = /\?token=([\w-]+)$/.exec(location.hash) ?? [];
  if (secret) {
    sessionStorage.setItem('token', secret);
    history.replaceState(null, '', location.hash.replace(passed, ''));
  }
}

const main = document.getElementById('main');
let page;
let substitute = null; // the function that created the page, if the token cannot use the page in the address

// neededSubstitute returns the function that creates the page for a token that cannot use the page in the address. It
// returns null if the token can use that page. The manual is public, and a wallboard of named SKUs works without the stream.
function neededSubstitute() {
  if (/^#\/?docs\/./.test(location.hash)) return null;
  if (live.needsToken) return signedOut;
  if (/^#\/?wall\/./.test(location.hash)) return null;
  const isGroupWall = /^#\/?group-wall\/./.test(location.hash);
  return live.isRestricted || (isMonitor() && !isGroupWall) ? restricted : null;
}

// decoded is a name in the address; one that was typed may have a bare %.
const decoded = (name) => { try { return decodeURIComponent(name); } catch { return name; } };

// show opens the page that the address names.
function show(event) {
  takeToken();
  const path = location.hash.replace(/^#\/?/, '');
  const [pattern, make] = pages.find(([p]) => p.test(path)) ?? pages[0];
  const wasInTimeRange = document.activeElement?.name === 'range';
  page?.close?.();
  abortPageReads();
  substitute = neededSubstitute();
  page = substitute ? substitute() : make(...(pattern.exec(path) ?? []).slice(1).map(decoded));
  main.replaceChildren(page.element);
  document.title = `${page.title} · Stockade`;
  for (const link of document.querySelectorAll('header nav a')) {
    const here = link.hash.replace(/^#\/?/, '') === path.replace(/^docs\/runbooks\b/, 'cluster').split(/[/?]/)[0].replace(/^(sku|after)$/, 'skus').replace(/^group$/, '');
    if (here) link.setAttribute('aria-current', 'page'); else link.removeAttribute('aria-current');
  }
  if (event) { ((wasInTimeRange && main.querySelector('[name=range]')) || main).focus({preventScroll: true}); scrollTo(0, 0); }
  const scope = page.scope ?? '';
  if (!event || page.sku !== live.sku || scope !== live.scope || live.needsToken) watch(page.sku, scope);
  news();
}

const state = document.getElementById('live');
const health = document.getElementById('health');

// news shows the newest moment, or that there is none.
function news() {
  if (substitute !== neededSubstitute()) {
    show();
    return;
  }
  const m = live.moment;
  const old = Boolean(m) && stale();
  document.body.classList.toggle('stale', old);
  state.classList.toggle('connected', Boolean(m));
  showStop(live.salesStop);
  if (!m) {
    showUnknownViewer(live);
    const isConnecting = !live.isRestricted && !live.needsToken && !live.refused;
    health.hidden = isConnecting || live.isRestricted || substitute === signedOut;
    text(state, isConnecting ? 'Connecting…' : '');
    if (live.needsToken) sentence('', {what: 'You are not signed in.', do: 'Sign in to see live data.'});
    else if (live.refused) sentence('severe', {what: live.refused, do: ''});
    return;
  }
  showViewer(m.viewer);
  const isHealthy = !m.problems.some((p) => !p.note);
  health.hidden = !old && (page.title === 'Cluster' ? !isHealthy : isHealthy); // the Cluster page lists all problems itself
  if (old) {
    text(state, `Last updated ${clock(m.at)}`);
    const other = m.cluster.nodes.find((n) => n.id !== m.node && n.alive);
    health.href = other ? `${location.protocol}//${other.ops}/` : '#/cluster';
    sentence('severe', {what: `${m.node || 'This router'} is not responding. Showing data from ${clock(m.at)}.`, do: other ? `Open the console on ${other.id} instead.` : ''});
    return;
  }
  text(state, m.node ? `Live from ${m.node}` : 'Live');
  health.href = '#/cluster';
  sentence(m.health.severe ? 'severe' : isHealthy ? '' : 'warning', {...m.health, demo: m.demo});
  document.body.classList.toggle('old', age() > 0);
  page.update(m);
}

function sentence(kind, p) {
  health.className = `health ${kind}`;
  const said = JSON.stringify(p);
  if (health.said === said) return;
  health.said = said;
  health.replaceChildren(...trouble({...p, plain: true})); // it is a link itself
}

await startServerClock();
addEventListener('signed', () => watch());
addEventListener('hashchange', show);
onNews(news);
keepFocusInPage();
show();

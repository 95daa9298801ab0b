// Shows a page of the manual. Runbooks get the addresses of this cluster. Only the node that served the console is needed.
import {el, request, text} from './ui.js';
import {live} from './live.js';

const SHOWN = /^([a-z]+\/)*[\w-]+$/;
// ANCHOR_PREFIX keeps a heading such as "Token" from taking the ID of one of the console's own elements.
const ANCHOR_PREFIX = 'docs-';

// labelCells gives each cell of a wide table its column heading, so that phones can show a row as a list.
function labelCells(/** @type {HTMLTableElement} */ table) {
  const headings = [...table.rows[0].cells].map((cell) => cell.textContent);
  if (headings.length < 3) return;
  table.classList.add('wide');
  for (const cell of table.querySelectorAll('td')) {
    if (headings[cell.cellIndex]) cell.dataset.label = headings[cell.cellIndex];
  }
}

export function docs(/** @type {string} */ name, /** @type {string} */ section = '') {
  const page = el('article.docs', {}, el('h1', {}, 'Loading…'));
  let commands = [];
  // Runbooks call the first three nodes 10.0.0.1 to 3. Those that answer come first.
  const address = () => {
    const nodes = [...live.moment?.cluster.nodes ?? []].sort((a, b) => b.alive - a.alive);
    const real = (list) => list.split(',').map((_, i) => `${location.protocol}//${nodes[i % nodes.length]?.ops ?? location.host}`).join(',');
    for (const [code, written] of commands) text(code, written.replace(/(,?https:\/\/10\.0\.0\.\d:8401)+/g, real));
  };
  const load = async () => {
    if (!SHOWN.test(name)) throw new Error('Page not found');
    const template = el('template'); // A template does not request its images.
    template.innerHTML = await (await request('GET', `console/${name}.html`)).text(); // the program's own text
    const resolve = (link) => new URL(link, `https://manual/${name}.md`);
    for (const image of template.content.querySelectorAll('img')) image.src = `console${resolve(image.getAttribute('src')).pathname}`;
    page.replaceChildren(template.content);
    for (const a of page.querySelectorAll('a:not([href^=http])')) {
      const {pathname, hash} = resolve(a.getAttribute('href'));
      const isPage = pathname.endsWith('.md');
      a.href = isPage ? `#/docs${pathname.replace(/\.md$/, '')}${hash.replace('#', '?')}` : `console${pathname}`;
    }
    for (const diagram of page.querySelectorAll('.language-mermaid')) diagram.parentElement.remove();
    for (const heading of page.querySelectorAll('[id]')) heading.id = ANCHOR_PREFIX + heading.id;
    for (const table of page.querySelectorAll('table')) labelCells(table);
    for (const wide of page.querySelectorAll('pre, table')) wide.tabIndex = 0;
    commands = name.startsWith('runbooks/') ? [...page.querySelectorAll('code')].map((code) => [code, code.textContent]) : [];
    address();
    const title = page.querySelector('h1')?.textContent;
    if (title && page.isConnected) document.title = `${title} · Stockade`; // the reader may have left the page meanwhile
    document.getElementById(ANCHOR_PREFIX + section)?.scrollIntoView();
  };
  load().catch((e) => text(page.firstChild, e.message));
  const runbook = name.startsWith('runbooks/');
  const note = runbook ? null : el('p.note.aside', {}, 'The names and addresses in this manual are examples.');
  const back = runbook ? el('a', {href: '#/cluster'}, 'Back to the cluster') : el('a', {href: '#/docs/README'}, 'Manual contents');
  return {title: runbook ? name.replace(/^runbooks\//, '') : 'Manual', sku: live.sku, element: el('div', {}, note, page, el('p.aside', {}, back)), update: address};
}

// A runbook, or a page that one leads to, with the addresses of this cluster. It needs no node but the one that sent the console.
import {el, request, text} from './ui.js';
import {live} from './live.js';

const SHOWN = /^(runbooks\/\w+|operations|events)$/;

export function docs(/** @type {string} */ name, /** @type {string} */ section = '') {
  const page = el('article.docs', {}, el('h1', {}, 'Loading …'));
  let commands = [];
  // Runbooks call the first three nodes 10.0.0.1 to 3. Those that answer come first.
  const address = () => {
    const nodes = [...live.moment?.cluster.nodes ?? []].sort((a, b) => b.alive - a.alive);
    const real = (list) => list.split(',').map((_, i) => `${location.protocol}//${nodes[i % nodes.length]?.ops ?? location.host}`).join(',');
    for (const [code, written] of commands) text(code, written.replace(/(,?https:\/\/10\.0\.0\.\d:8401)+/g, real));
  };
  const load = async () => {
    if (!SHOWN.test(name)) throw new Error('There is no such page.');
    page.innerHTML = await (await request('GET', `console/${name}.html`)).text(); // the program's own text
    for (const a of page.querySelectorAll('a:not([href^=http])')) {
      const to = new URL(a.getAttribute('href'), `https://docs/${name}.md`);
      const other = to.pathname.replace(/^\/|\.md$/g, '');
      if (SHOWN.test(other)) a.href = `#/docs/${other}${to.hash.replace('#', '?')}`; else a.replaceWith(...a.childNodes);
    }
    for (const wide of page.querySelectorAll('pre, table')) wide.tabIndex = 0;
    commands = name.startsWith('runbooks/') ? [...page.querySelectorAll('code')].map((code) => [code, code.textContent]) : [];
    address();
    page.querySelector(`[id="${CSS.escape(section)}"]`)?.scrollIntoView();
  };
  load().catch((e) => text(page.firstChild, e.message));
  return {title: name.replace(/^runbooks\//, ''), sku: live.sku, element: el('div', {}, name.startsWith('runbooks/') ? null : el('p.note.aside', {}, 'The names and addresses on this page are examples.'), page, el('p.aside', {}, el('a', {href: '#/cluster'}, 'Back to the cluster'))), update: address};
}

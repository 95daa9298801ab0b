// The section of a SKU's page that lists the changes to the SKU, including bulk changes and imports.
import {withParameters} from './address.js';
import {AUDIT_LOG_LIMITS, notes} from './diary.js';
import {el, json, text} from './ui.js';

const SHOWN_CHANGES = 10; // The Audit log page lists older changes.
const REFRESH_INTERVAL_MS = 10_000; // Changes made on this page appear at once, and those of other users this late.

// skuChanges returns the section for a SKU. Call its close method when the page closes.
export function skuChanges(sku) {
  const table = notes();
  const status = el('p.note', {role: 'status'}, 'Loading…');
  const viewAll = el('a', {href: withParameters('#/diary', {search: sku}), hidden: true}, 'View all changes');
  let latestRequest = 0;

  async function refresh() {
    const thisRequest = ++latestRequest;
    try {
      const page = await json('GET', withParameters('v1/diary', {sku, limit: SHOWN_CHANGES}));
      if (thisRequest !== latestRequest) return;
      table.update(page.data);
      viewAll.hidden = !page.next_cursor;
      text(status, describe(page));
    } catch (error) {
      if (thisRequest === latestRequest) text(status, error.message);
    }
  }

  const timer = setInterval(() => document.hidden || refresh(), REFRESH_INTERVAL_MS);
  addEventListener('changed', refresh);
  refresh();
  return {
    element: el('section.sku-changes', {}, el('h2', {}, 'Changes'), table.element, status, viewAll),
    close() {
      clearInterval(timer);
      removeEventListener('changed', refresh);
    },
  };
}

function describe({data, silent}) {
  if (silent.length > 0) return `${silent.join(', ')} did not respond, so the list may be incomplete.`;
  return data.length > 0 ? '' : `No changes are recorded. ${AUDIT_LOG_LIMITS}`;
}

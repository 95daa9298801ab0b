// The selection on the SKUs page, and the bar with the actions for it.
//
// A selection is either a set of named SKUs, which survives a new search, or all results of the current search. An
// action clears the selection, unless it changes the policy. The SKUs that the action could not change then become the selection, with their reasons.
import {buttons, single} from './actions.js';
import {count, el, keyed, skuLink, text, units} from './ui.js';
import {onWall} from './wall.js';

const REVIEW_PAGE_SIZE = 100; // The list of selected SKUs grows by this many at a time.

// skuSelection returns an empty selection. It calls onChange after each change, and the page then calls update.
// The element fallbackFocus gets the focus if the bar disappears while it has the focus.
export function skuSelection(onChange, fallbackFocus) {
  const named = new Map(); // The values are {summary, reason, isChanged}. A SKU whose state the page does not know has no summary.
  let allResults = null; // {query, total, except}, if all results of a search are selected.
  let selectableResults = null; // {query, total}, if the list has more results than it shows.

  const size = () => (allResults ? allResults.total - allResults.except.size : named.size);
  const has = (sku) => (allResults ? !allResults.except.has(sku) : named.has(sku));

  function set(summaries, selected) {
    for (const summary of summaries) {
      if (allResults && selected) allResults.except.delete(summary.sku);
      else if (allResults) allResults.except.add(summary.sku);
      else if (selected) named.set(summary.sku, {...named.get(summary.sku), summary});
      else named.delete(summary.sku);
    }
    onChange();
  }

  function replace(entries) {
    allResults = null;
    named.clear();
    for (const [sku, entry] of entries) named.set(sku, entry);
    onChange();
  }

  const clear = () => replace([]);

  // finish keeps the selection after a change of the policy, because preparing a sale takes several. Such a change can alter the
  // results of a filter.
  function finish({rules}) {
    if (!rules || allResults?.query.filter) clear();
    for (const entry of named.values()) entry.isChanged = true;
  }

  function selectAllResults() {
    named.clear();
    allResults = {...selectableResults, except: new Set()};
    onChange();
  }

  // target describes the selection for an action. With "expect", the server changes nothing if the search has a
  // different number of results by then.
  function target() {
    const [first] = named.values();
    if (named.size === 1 && first.summary) return single(first.summary);
    const name = units(size(), 'SKU');
    if (!allResults) {
      const summaries = [...named.values()].map(({summary}) => summary);
      return {name, select: {skus: [...named.keys()]}, summaries: summaries.every(Boolean) ? summaries : undefined};
    }
    const {query, except} = allResults;
    return {name, select: {...query, all: Object.keys(query).length === 0, without: [...except], expect: size()}};
  }

  const review = reviewList((sku) => set([{sku}], false));
  const selectedCount = el('b');
  const remark = el('span.note');
  const selectAll = el('button.plain.as-stock', {onclick: selectAllResults});
  const wallboard = el('button', {onclick: () => location.assign(onWall([...named.keys()]))}, 'Open wallboard');
  const actions = buttons(['Restock'], ['Limit', 'Opens', 'Ends', 'Drop', 'Shipped', wallboard, 'Delete']);
  const summaryLine = el('p.selection-summary', {}, el('span', {role: 'status'}, selectedCount, ' ', remark),
    selectAll, review.toggle, el('button.plain', {onclick: clear}, 'Clear selection'));
  const bar = el('section.chosen', {hidden: true, ariaLabel: 'Selected SKUs'},
    review.element, summaryLine, actions.element);

  function describe(rows) {
    if (allResults) return 'from all results of this search';
    const rejected = [...named.values()].filter((entry) => entry.reason).length;
    const outside = named.size - rows.filter((row) => named.has(row.sku)).length;
    const remarks = [
      rejected > 0 && `${count(rejected)} rejected`,
      outside > 0 && `${count(outside)} not in this list`,
    ].filter(Boolean);
    return remarks.length > 0 ? `(${remarks.join(', ')})` : '';
  }

  return {
    element: bar,
    has,
    set,
    reasonFor: (sku) => named.get(sku)?.reason ?? '',

    // dropAllResults ends a selection of all results. The page calls it when the search changes.
    dropAllResults() {
      allResults = null;
    },

    // selectRejected replaces the selection with the SKUs that a bulk change or an undo has rejected.
    selectRejected(rejected) {
      review.open();
      replace(rejected.map(({sku, detail}) => [sku, {reason: detail}]));
    },

    // dropRejected deselects the SKUs that an earlier action has rejected, because their reasons are out of date.
    dropRejected() {
      set([...named].filter(([, {reason}]) => reason).map(([sku]) => ({sku})), false);
    },

    // update shows the selection. rows are the SKUs in the list, and results is {query, total} if there are more.
    update(rows, results) {
      selectableResults = results;
      for (const entry of named.values()) if (entry.isChanged) entry.summary = undefined; // Only the list has its new state.
      for (const row of rows.filter(({sku}) => named.has(sku))) named.get(row.sku).summary = row;
      if (size() === 0 && bar.contains(document.activeElement)) fallbackFocus.focus({preventScroll: true});
      bar.hidden = size() === 0;
      text(selectedCount, `${count(size())} selected`);
      text(remark, describe(rows));
      selectAll.hidden = Boolean(allResults) || !results || !rows.every(({sku}) => has(sku));
      text(selectAll, `Select all ${count(results?.total ?? 0)}`);
      wallboard.hidden = Boolean(allResults);
      review.update([...named]);
      actions.update({...target(), onDone: finish});
    },
  };
}

// reviewList returns the collapsible list of the selected SKUs, and the button that shows it.
function reviewList(deselect) {
  let entries = [];
  let isOpen = false;
  let limit = REVIEW_PAGE_SIZE;

  const list = el('ul');
  const more = el('button.plain', {onclick: showMore}, 'Show more selected SKUs');
  const element = el('div.selection-review', {hidden: true}, list, more);
  const toggle = el('button.plain', {onclick: toggleList});

  function showMore() {
    limit += REVIEW_PAGE_SIZE;
    render();
  }

  function toggleList() {
    isOpen = !isOpen;
    render();
  }

  function item([sku]) {
    const detail = el('span');
    const box = el('input', {type: 'checkbox', checked: true, ariaLabel: `Keep ${sku} selected`});
    box.addEventListener('change', () => {
      toggle.focus({preventScroll: true}); // The checkbox is about to be removed.
      deselect(sku);
    });
    return {
      element: el('li.selected-sku', {}, box, el('a', {href: skuLink(sku)}, sku), detail),
      update([, {summary, reason}]) {
        text(detail, reason ?? summary?.name ?? '');
        detail.className = reason ? 'bad' : 'note';
      },
    };
  }

  function render() {
    element.hidden = !isOpen;
    more.hidden = entries.length <= limit;
    toggle.hidden = entries.length === 0;
    toggle.ariaExpanded = String(isOpen);
    text(toggle, isOpen ? 'Hide selection' : 'Show selection');
    keyed(list, isOpen ? entries.slice(0, limit) : [], ([sku]) => sku, item);
  }

  return {
    element,
    toggle,
    open() {
      isOpen = true;
    },
    update(selected) {
      entries = selected;
      if (entries.length === 0) {
        isOpen = false;
        limit = REVIEW_PAGE_SIZE;
      }
      render();
    },
  };
}

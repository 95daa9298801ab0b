// A button that opens a menu of rarely used actions. It follows the menu button pattern of WAI-ARIA.
import {el} from './ui.js';

const WINDOW_MARGIN = 8; // The menu stays this many pixels away from the left edge of the window.

// menu returns a menu button for the given buttons and links. Items that are not displayed are skipped.
export function menu(label, ...items) {
  for (const item of items) {
    item.role = 'menuitem';
    item.tabIndex = -1;
  }
  const button = el('button', {type: 'button', ariaHasPopup: 'menu', ariaExpanded: 'false'}, label);
  const list = el('span.menu-items', {role: 'menu', ariaLabel: label, hidden: true}, ...items);
  const element = el('span.menu.no-print', {}, button, list);

  const displayedItems = () => items.filter((item) => item.offsetParent !== null);

  function focusItem(index) {
    const displayed = displayedItems();
    displayed.at(index % displayed.length)?.focus({preventScroll: true});
  }

  function open(index) {
    list.hidden = false;
    button.ariaExpanded = 'true';
    list.style.translate = '';
    list.style.translate = `${Math.max(0, WINDOW_MARGIN - list.getBoundingClientRect().left)}px`;
    focusItem(index);
  }

  function close() {
    list.hidden = true;
    button.ariaExpanded = 'false';
  }

  // The button gets the focus before an item acts, so that the item's dialog returns the focus to the button.
  function closeAndFocusButton() {
    button.focus({preventScroll: true});
    close();
  }

  element.addEventListener('keydown', (event) => {
    const position = displayedItems().indexOf(document.activeElement);
    const whenClosed = {ArrowDown: () => open(0), ArrowUp: () => open(-1)};
    const whenOpen = {
      ArrowDown: () => focusItem(position + 1),
      ArrowUp: () => focusItem(position - 1),
      Home: () => focusItem(0),
      End: () => focusItem(-1),
      Escape: closeAndFocusButton,
    };
    const handle = (list.hidden ? whenClosed : whenOpen)[event.key];
    if (!handle) return;
    event.preventDefault();
    handle();
  });
  element.addEventListener('focusout', (event) => {
    if (!element.contains(event.relatedTarget)) close();
  });
  // Safari does not focus a button that is clicked, so the menu would close before the click arrives.
  element.addEventListener('mousedown', (event) => event.preventDefault());
  button.addEventListener('click', () => (list.hidden ? open(0) : closeAndFocusButton()));
  list.addEventListener('click', closeAndFocusButton, {capture: true});
  return element;
}

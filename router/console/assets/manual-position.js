// @ts-check
// Remembers how far the reader has scrolled in each entry of the browser's history. The browser cannot restore that position
// itself, because a page gets its text only after the navigation.

/** @type {Map<number, number>} */
const positions = new Map();

// currentEntry returns the number of the current history entry, and first assigns one if necessary.
function currentEntry() {
  if (!history.state?.manualEntry) history.replaceState({...history.state, manualEntry: Math.random()}, '');
  return /** @type {number} */ (history.state.manualEntry);
}

/** restorePosition returns to where the reader left the current history entry. It returns false if the entry is new. */
export function restorePosition() {
  const position = positions.get(currentEntry());
  if (position !== undefined) scrollTo(0, position);
  return position !== undefined;
}

/** trackPosition records the position in the current history entry, until the reader leaves it or the signal is aborted. */
export function trackPosition(/** @type {AbortSignal} */ signal) {
  const entry = currentEntry();
  const record = () => {
    if (history.state?.manualEntry === entry) positions.set(entry, scrollY);
  };
  // A scroll event arrives only with the next frame, which can be after a click on a link.
  for (const type of ['scroll', 'click']) addEventListener(type, record, {signal, capture: true});
}

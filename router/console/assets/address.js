// A page keeps its search, filter, time range and sort order in its address, so that Back, reloading and copied links
// restore them.

function splitAddress() {
  const [path, query = ''] = location.hash.split('?');
  return {path, parameters: Object.fromEntries(new URLSearchParams(query))};
}

// addressParameters returns the parameters in the address of the current page.
export const addressParameters = () => splitAddress().parameters;

// withParameters returns a path followed by those parameters that have a value.
export function withParameters(path, parameters) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
  return query ? `${path}?${query}` : path;
}

// addressWith returns the address of the current page with some parameters replaced. An empty value removes one.
export function addressWith(changes) {
  const {path, parameters} = splitAddress();
  return withParameters(path, {...parameters, ...changes});
}

// saveInAddress replaces parameters in the address, without reloading the page or adding a history entry.
export function saveInAddress(changes) {
  history.replaceState(null, '', addressWith(changes));
}

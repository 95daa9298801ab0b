// @ts-check
// Opens the page of the manual that an address below /docs names. Only the browser knows the section in that address.
const page = /** @type {HTMLAnchorElement} */ (document.querySelector('a'));
location.replace(page.href + location.hash.replace('#', '?'));

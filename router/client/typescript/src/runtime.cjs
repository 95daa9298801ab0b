// These values describe the differences between the JavaScript runtimes.

/** The global object of Bun. It is undefined on other runtimes. */
const bun = Reflect.get(globalThis, 'Bun')

/**
 * Edge runtimes end all I/O of a web request when that request ends. A call must therefore not depend on the I/O of
 * another call there.
 */
const hasRequestScopedIO =
  globalThis.navigator?.userAgent === 'Cloudflare-Workers' || 'WebSocketPair' in globalThis || 'EdgeRuntime' in globalThis

/**
 * Node.js frees the connection of a request only at the end of the current turn of the event loop, and would open
 * another one before then.
 *
 * @type {(start: () => void) => unknown}
 */
const onceConnectionIsFree = (start) => (globalThis.setImmediate ? globalThis.setImmediate(start) : start())

module.exports = { bun, hasRequestScopedIO, onceConnectionIsFree }

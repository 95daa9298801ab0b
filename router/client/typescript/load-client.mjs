// @ts-check
// Tests use this loader to get a copy of the client that has its own state, or other globals.
import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'

/**
 * Loads a new copy of the client's modules. They run in strict mode, as in a bundle, and cannot require those of Node.js.
 *
 * @param {object} [options]
 * @param {Record<string, unknown>} [options.globals] These values replace the globals of the same names.
 * @param {import('node:vm').Context} [options.context] The realm of the client. The default is that of the caller.
 * @returns {typeof import('./stockade.cjs')}
 */
export function loadClient({ globals = {}, context } = {}) {
  /** @type {Map<string, { exports: object }>} */
  const modules = new Map()

  /** @type {(url: URL) => object} */
  function load(url) {
    const loaded = modules.get(url.href)
    if (loaded) return loaded.exports
    const module = { exports: {} }
    modules.set(url.href, module)
    const require = (/** @type {string} */ path) => load(new URL(path, url))
    const scope = { ...globals, module, require }
    const source = `'use strict'; ${readFileSync(url, 'utf8')}`
    const run = compileFunction(source, Object.keys(scope), { filename: url.pathname, parsingContext: context })
    run(...Object.values(scope))
    return module.exports
  }

  return /** @type {typeof import('./stockade.cjs')} */ (load(new URL('./stockade.cjs', import.meta.url)))
}

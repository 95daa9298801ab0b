// Deno resolves a require call by reading the directory, which needs --allow-read outside of node_modules. This hook
// resolves the client's own calls without that permission. index.ts removes the hook once the client has loaded.
import { registerHooks } from 'node:module'

// Deno escapes some characters differently in import.meta.url and in the URL of a CommonJS module.
const clientDirectory = decodeURIComponent(new URL('.', import.meta.url).href)

export const resolver = registerHooks({
  resolve(path, context, nextResolve) {
    const isClientModule = path.startsWith('./') && decodeURIComponent(context.parentURL ?? '').startsWith(clientDirectory)
    if (!isClientModule) return nextResolve(path, context)
    return { url: new URL(path, context.parentURL).href, shortCircuit: true }
  },
})

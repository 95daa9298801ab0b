// The entry point for Deno, which imports the client and its types from a clone of the repository.
import { resolver } from './deno-resolver.ts' // This import must come first.

// @ts-types="./stockade.d.cts"
export * from './stockade.cjs'

resolver.deregister()

// The entry point for Deno, which imports the client and its types from a clone of the repository.
// @ts-types="./stockade.d.cts"
export * from './stockade.cjs'

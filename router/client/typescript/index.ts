// For Deno, which takes this file from a clone: the client with its Options and all other types.
// @ts-types="./stockade.d.cts"
export * from './stockade.cjs'

// For Deno, which takes this file from a clone.
// @ts-types="./stockade.d.cts"
export * from './stockade.cjs'

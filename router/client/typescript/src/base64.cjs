// These functions convert between bytes and base64 without Buffer, which browsers and edge runtimes lack.

/** @param {Uint8Array} data */
const base64 = (data) => btoa(String.fromCharCode(...data))

/** @param {string} text */
const bytes = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0))

module.exports = { base64, bytes }

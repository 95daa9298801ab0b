// These functions verify and sign webhook requests. stockade.d.cts documents them.

const { base64, bytes } = require('./base64.cjs')
const { StockadeError } = require('./errors.cjs')
const { newKey } = require('./keys.cjs')

/** @import * as api from '../stockade.cjs' */

/** @type {typeof api.webhookEvent} */
const webhookEvent = async (secret, headers, body) => {
  const key = await keyOf(secret)
  if (typeof body !== 'string' && !ArrayBuffer.isView(body)) throw new StockadeError('invalid webhook body: pass the raw request body as a string or Uint8Array, not parsed JSON')
  const text = typeof body === 'string' ? body : new TextDecoder().decode(body)
  const given = new Headers(/** @type {HeadersInit} */ (headers))
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map((name) => given.get(`webhook-${name}`))
  if (!id || !time || !signatures) throw new StockadeError('invalid webhook: the webhook-id, webhook-timestamp or webhook-signature header is missing')
  const signed = new TextEncoder().encode(`${id}.${time}.${text}`)
  for (const [, code = ''] of signatures.matchAll(/(?:^| )v1,([A-Za-z0-9+/]{43}=)/g)) {
    if (!(await crypto.subtle.verify('HMAC', key, bytes(code), signed))) continue
    if (Math.abs(Date.now() / 1000 - Number(time)) < 300) return JSON.parse(text)
    throw new StockadeError('invalid webhook timestamp: it differs from the local clock by more than five minutes')
  }
  throw new StockadeError('invalid webhook signature: check the secret, and pass the raw request body')
}

/** @type {typeof api.newWebhookSecret} */
const newWebhookSecret = () => `whsec_${base64(crypto.getRandomValues(new Uint8Array(32)))}`

/** @type {typeof api.signWebhook} */
const signWebhook = async (secret, body) => {
  const [id, time] = [newKey(), `${Math.floor(Date.now() / 1000)}`]
  const code = await crypto.subtle.sign('HMAC', await keyOf(secret), new TextEncoder().encode(`${id}.${time}.${body}`))
  return { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': `v1,${base64(new Uint8Array(code))}` }
}

/** @param {string} secret */
function keyOf(secret) {
  try {
    const key = bytes(secret.trim().replace('whsec_', ''))
    // Reject short keys, because anyone could sign with an empty key.
    if (key.length >= 24) return crypto.subtle.importKey('raw', key, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign', 'verify'])
  } catch {} // The secret is not a base64 string.
  throw new StockadeError('invalid webhook secret: expected whsec_ followed by at least 24 base64-encoded bytes')
}

module.exports = { newWebhookSecret, signWebhook, webhookEvent }

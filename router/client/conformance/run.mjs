// Reads calls from standard input, runs them with the installed package, and prints the outcome of each.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const { newWebhookSecret, Stockade, signWebhook, webhookEvent } = createRequire(import.meta.url)('stockade') // The README's samples test import, so this tests require.

async function make({ call, with: given, take }, client) {
  if (call === 'webhook_event') return webhookEvent(given.secret, given.headers, given.body)
  const secret = newWebhookSecret()
  if (call === 'sign_webhook') return webhookEvent(secret, await signWebhook(secret, given.reference), Buffer.from(given.reference))
  const { id, ...rest } = given
  const answer = client[call.replace(/_(.)/g, (_, letter) => letter.toUpperCase())](...(id ? [id, rest] : [given]))
  if (!take) return answer
  const subjects = []
  for await (const { data } of answer) {
    if (subjects.push(data.reservation?.id ?? data.sku.sku) === take) return subjects
  }
}

const outcomes = []
let id
for (const { nodes, seconds, concurrent, ...call } of JSON.parse(readFileSync(0, 'utf8'))) {
  if (call.with.id === '$id') call.with.id = id
  try {
    const client = new Stockade(nodes, { timeout: 1000 * seconds })
    const [answer] = await Promise.all(Array.from({ length: concurrent || 1 }, () => make(call, client)))
    id = answer?.id ?? id
    outcomes.push({ answer })
  } catch (error) {
    const { code, unknown, key, message } = error
    outcomes.push({ error: { code, unknown, key, message, has_request_id: Boolean(error.requestId) } })
  }
}
console.log(JSON.stringify(outcomes))

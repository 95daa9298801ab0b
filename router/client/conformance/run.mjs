// Reads calls from standard input, runs them with the installed package, and prints the outcome of each.
// The optional argument is the client's transport.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const { newWebhookSecret, Stockade, signWebhook, webhookEvent } = createRequire(import.meta.url)('stockade') // The README's samples test import, so this tests require.

async function make({ call, with: given, take }, client) {
  if (call === 'webhook_event') return webhookEvent(given.secret, given.headers, given.body)
  const secret = newWebhookSecret()
  if (call === 'sign_webhook') return webhookEvent(secret, await signWebhook(secret, given.reference), Buffer.from(given.reference))
  const { id, ...rest } = given
  const answer = client[call.replace(/_(.)/g, (_, letter) => letter.toUpperCase())](...(id ? [id, rest] : [given]))
  if (call.endsWith('_batch')) return (await answer).map(describeOutcome)
  if (!take) return answer
  const subjects = []
  for await (const { data, truncated } of answer) {
    const subject = truncated ? 'truncated' : (data.reservation?.id ?? data.sku.sku)
    if (subjects.push(subject) === take) return subjects
  }
}

function describeError({ kind, code, unknown, key, message, requestId, problem }) {
  return { kind, code, unknown, key, message, has_request_id: Boolean(requestId), opens_at: problem?.opens_at }
}

const describeOutcome = ({ value, error, key, replayed }) => ({ value, error: error && describeError(error), has_key: Boolean(key), replayed })

const outcomes = []
let id
for (const { nodes, seconds, concurrent, sequential, ...call } of JSON.parse(readFileSync(0, 'utf8'))) {
  for (const fields of [call.with, ...(call.with.actions ?? [])]) {
    if (fields.id === '$id') fields.id = id
  }
  try {
    const client = new Stockade(nodes, { timeout: 1000 * seconds, transport: process.argv[2] })
    for (let count = 1; count < sequential; count++) await make(call, client)
    const [answer] = await Promise.all(Array.from({ length: concurrent || 1 }, () => make(call, client)))
    id = answer?.id ?? id
    outcomes.push({ answer })
  } catch (error) {
    outcomes.push({ error: describeError(error) })
  }
}
console.log(JSON.stringify(outcomes))

export * from './api.ts'
export { newKey, newWebhookSecret, type Options, StockadeError, signWebhook, webhookEvent } from './client.ts'

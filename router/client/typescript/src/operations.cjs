// Generated from openapi.json. Do not edit. To update, run: go generate ./router/client

const { Client } = require('./client.cjs')

/** @import * as api from '../stockade.cjs' */
/** @import { Operation } from './calls.cjs' */

/** The arguments of each method. */
const shapes = {
  reserve: { sku: null, quantity: null, lines: { sku: null, any_of: null, quantity: null, split: null, at_least: null }, ttl_seconds: null, buyer_id: null, reference: null, wait_ms: null, key: null, at_least: null },
  findReservations: { buyer: null, reference: null, limit: null, cursor: null, key: null, preorders: null, sku: null, ended: null, spelling: null, open: null },
  getReservation: { id: null },
  extend: { id: null, ttl_seconds: null, key: null },
  change: { id: null, if_match: null, lines: { sku: null, any_of: null, quantity: null, split: null, at_least: null }, buyer_id: null, reference: null, ttl_seconds: null, key: null },
  confirm: { id: null, lines: { sku: null, quantity: null }, key: null, if_match: null },
  cancel: { id: null, key: null },
  cancelKey: { idempotency_key: null, buyer_id: null },
  reserveBatch: { reservations: { idempotency_key: null, sku: null, quantity: null, at_least: null, lines: { sku: null, any_of: null, quantity: null, split: null, at_least: null }, ttl_seconds: null, buyer_id: null, reference: null, wait_ms: null } },
  actionsBatch: { actions: { op: null, id: null, lines: { sku: null, any_of: null, quantity: null, split: null, at_least: null, restock_sku: null }, instead_of: { sku: null, quantity: null }, buyer_id: null, reference: null, ttl_seconds: null, revision: null, idempotency_key: null, from: null, disposition: null, happened_at: null, within_limit_group: null } },
  listReservations: { sku: null, buyer: null, older_than: null, limit: null, cursor: null, key: null },
  release: { sku: null, id: null, reason: null, key: null },
  exchange: { id: null, lines: { sku: null, any_of: null, quantity: null, split: null, at_least: null }, instead_of: { sku: null, quantity: null }, key: null, within_limit_group: null },
  ship: { id: null, lines: { sku: null, quantity: null }, key: null, happened_at: null },
  cancelShipment: { id: null, happened_at: null, lines: { sku: null, quantity: null }, key: null },
  return: { id: null, lines: { sku: null, quantity: null, restock_sku: null }, buyer_id: null, from: null, disposition: null, key: null, happened_at: null },
  shipSku: { sku: null, sold_before: null, happened_at: null, key: null },
  joinWaitlist: { sku: null, quantity: null, buyer_id: null, reference: null, ttl_seconds: null, key: null },
  availability: { sku: null, consistency: null, buyer_id: null },
  listAvailability: { prefix: null, limit: null, cursor: null, buyer_id: null },
  availabilities: { skus: null, buyer_id: null },
  admission: { sku: null },
  createPurchaseToken: { sku: null, buyer_id: null, limit_group: null, allow_sold_out: null },
  events: { after: null, sku: null },
  listSkus: { prefix: null, limit: null, cursor: null, with: null, top: null, search: null, filter: null, time_zone: null },
  getSku: { sku: null, consistency: null },
  putSku: { sku: null, if_match: null, if_none_match: null, on_hand: null, safety_stock: null, backorder_limit: null, low_at: null, max_per_reservation: null, max_per_buyer: null, default_ttl_seconds: null, max_ttl_seconds: null, late_confirm: null, sale_starts_at: null, sale_ends_at: null, watch: null, require_token: null, buyer_required: null, components: { sku: null, quantity: null }, metadata: null, key: null, expected_at: null, limit_group: null, max_hold_seconds: null, tracked: null, draw_seconds: null, allow: null, counted_at: null },
  patchSku: { sku: null, if_match: null, safety_stock: null, backorder_limit: null, low_at: null, max_per_reservation: null, max_per_buyer: null, default_ttl_seconds: null, max_ttl_seconds: null, late_confirm: null, sale_starts_at: null, sale_ends_at: null, watch: null, require_token: null, buyer_required: null, components: { sku: null, quantity: null }, metadata: null, expected_at: null, limit_group: null, max_hold_seconds: null, tracked: null, draw_seconds: null, key: null, allow: null },
  deleteSku: { sku: null, if_match: null, allow: null },
  getSkus: { skus: null, consistency: null },
  pause: { sku: null, key: null },
  resume: { sku: null, key: null, if_match: null, allow: null },
  restock: { sku: null, quantity: null, reference: null, key: null, happened_at: null, allow: null },
  adjust: { sku: null, delta: null, reason: null, key: null, happened_at: null, allow_negative: null },
  count: { sku: null, counted: null, booked: null, reason: null, key: null, counted_at: null },
  countsBatch: { counts: { sku: null, idempotency_key: null, counted: null, counted_at: null, booked: null, reason: null } },
  move: { sku: null, to_sku: null, quantity: null, key: null, happened_at: null },
  movementsBatch: { movements: { op: null, sku: null, idempotency_key: null, happened_at: null, quantity: null, reference: null, delta: null, reason: null, to_sku: null } },
  changeSkus: { dry_run: null, skus: null, prefix: null, search: null, filter: null, all: null, without: null, expect: null, paused: null, rules: { safety_stock: null, backorder_limit: null, low_at: null, max_per_reservation: null, max_per_buyer: null, default_ttl_seconds: null, max_ttl_seconds: null, late_confirm: null, sale_starts_at: null, sale_ends_at: null, watch: null, require_token: null, buyer_required: null, components: { sku: null, quantity: null }, metadata: null, expected_at: null, limit_group: null, max_hold_seconds: null, tracked: null, draw_seconds: null }, delta: null, sold_before: null, reference: null, key: null, list_rejected: null, allow_negative: null, delete: null, happened_at: null, allow: null },
  undoChange: { id: null, key: null, dry_run: null, list_rejected: null, allow: null },
  getBuyer: { sku: null, buyer: null },
  resetBuyer: { sku: null, buyer: null, key: null },
  resetBuyers: { sku: null, key: null },
  clearWaitlist: { sku: null, key: null },
  eraseBuyer: { buyer_id: null },
  listSales: { since: null, until: null, limit: null, cursor: null, time_zone: null, limit_group: null },
  getHistory: { sku: null, since: null, until: null, step: null, time_zone: null },
  listNotes: { since: null, until: null, sku: null, limit: null, cursor: null, time_zone: null },
}

/** @satisfies {Record<string, Operation>} */
const operations = {
  reserve: { id: 'reserve', method: 'POST', path: '/v1/reservations', shape: shapes.reserve, isKeyed: true, requestClass: 'demand', fields: ['id', 'status'] },
  findReservations: { id: 'find_reservations', method: 'GET', path: '/v1/reservations', shape: shapes.findReservations, requestClass: 'read', fields: ['data', 'next_cursor'] },
  getReservation: { id: 'get_reservation', method: 'GET', path: '/v1/reservations/{id}', subject: 'id', shape: shapes.getReservation, requestClass: 'read', fields: ['id', 'status'] },
  extend: { id: 'extend', method: 'POST', path: '/v1/reservations/{id}/extend', subject: 'id', shape: shapes.extend, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  change: { id: 'change', method: 'POST', path: '/v1/reservations/{id}/change', subject: 'id', shape: shapes.change, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  confirm: { id: 'confirm', method: 'POST', path: '/v1/reservations/{id}/confirm', subject: 'id', shape: shapes.confirm, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  cancel: { id: 'cancel', method: 'POST', path: '/v1/reservations/{id}/cancel', subject: 'id', shape: shapes.cancel, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  cancelKey: { id: 'cancel_key', method: 'POST', path: '/v1/reservations/cancel', shape: shapes.cancelKey, requestClass: 'action', fields: ['id', 'status'] },
  reserveBatch: { id: 'reserve_batch', method: 'POST', path: '/v1/reservations/batch', shape: shapes.reserveBatch, requestClass: 'demand', fields: ['id', 'status'] },
  actionsBatch: { id: 'actions_batch', method: 'POST', path: '/v1/actions/batch', shape: shapes.actionsBatch, requestClass: 'action', fields: ['id', 'status'] },
  listReservations: { id: 'list_reservations', method: 'GET', path: '/v1/skus/{sku}/reservations', subject: 'sku', shape: shapes.listReservations, requestClass: 'read', fields: ['data', 'next_cursor'] },
  release: { id: 'release', method: 'POST', path: '/v1/skus/{sku}/reservations/{id}/release', subject: 'sku', shape: shapes.release, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  exchange: { id: 'exchange', method: 'POST', path: '/v1/reservations/{id}/exchange', subject: 'id', shape: shapes.exchange, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  ship: { id: 'ship', method: 'POST', path: '/v1/reservations/{id}/ship', subject: 'id', shape: shapes.ship, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  cancelShipment: { id: 'cancel_shipment', method: 'POST', path: '/v1/reservations/{id}/cancel-shipment', subject: 'id', shape: shapes.cancelShipment, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  return: { id: 'return', method: 'POST', path: '/v1/reservations/{id}/return', subject: 'id', shape: shapes.return, isKeyed: true, requestClass: 'action', fields: ['id', 'status'] },
  shipSku: { id: 'ship_sku', method: 'POST', path: '/v1/skus/{sku}/ship', subject: 'sku', shape: shapes.shipSku, isKeyed: true, requestClass: 'action', fields: ['sku', 'version'] },
  joinWaitlist: { id: 'join_waitlist', method: 'POST', path: '/v1/waitlist', shape: shapes.joinWaitlist, isKeyed: true, requestClass: 'demand', fields: ['id', 'status'] },
  availability: { id: 'availability', method: 'GET', path: '/v1/skus/{sku}/availability', subject: 'sku', shape: shapes.availability, requestClass: 'read', fields: ['sku', 'status'] },
  listAvailability: { id: 'list_availability', method: 'GET', path: '/v1/availability', shape: shapes.listAvailability, requestClass: 'read', fields: ['data', 'next_cursor'] },
  availabilities: { id: 'availabilities', method: 'POST', path: '/v1/availability', shape: shapes.availabilities, query: ['buyer_id'], requestClass: 'read', fields: ['data', 'unknown'] },
  admission: { id: 'admission', method: 'GET', path: '/v1/skus/{sku}/admission', subject: 'sku', shape: shapes.admission, requestClass: 'read', fields: ['sku', 'admit'] },
  createPurchaseToken: { id: 'create_purchase_token', method: 'POST', path: '/v1/tokens', shape: shapes.createPurchaseToken, requestClass: 'read', fields: ['token', 'expires_at'] },
  events: { id: 'events', method: 'GET', path: '/v1/events', shape: shapes.events, requestClass: 'internal', fields: [] },
  listSkus: { id: 'list_skus', method: 'GET', path: '/v1/skus', shape: shapes.listSkus, requestClass: 'read', fields: ['data', 'next_cursor'] },
  getSku: { id: 'get_sku', method: 'GET', path: '/v1/skus/{sku}', subject: 'sku', shape: shapes.getSku, requestClass: 'read', fields: ['sku', 'version'] },
  putSku: { id: 'put_sku', method: 'PUT', path: '/v1/skus/{sku}', subject: 'sku', shape: shapes.putSku, isKeyed: true, query: ['allow'], requestClass: 'action', fields: ['sku', 'version'] },
  patchSku: { id: 'patch_sku', method: 'PATCH', path: '/v1/skus/{sku}', subject: 'sku', shape: shapes.patchSku, isKeyed: true, query: ['allow'], requestClass: 'action', fields: ['sku', 'version'] },
  deleteSku: { id: 'delete_sku', method: 'DELETE', path: '/v1/skus/{sku}', subject: 'sku', shape: shapes.deleteSku, query: ['allow'], requestClass: 'action', fields: null },
  getSkus: { id: 'get_skus', method: 'POST', path: '/v1/stock', shape: shapes.getSkus, query: ['consistency'], requestClass: 'read', fields: ['data'] },
  pause: { id: 'pause', method: 'POST', path: '/v1/skus/{sku}/pause', subject: 'sku', shape: shapes.pause, isKeyed: true, requestClass: 'action', fields: ['sku', 'version'] },
  resume: { id: 'resume', method: 'POST', path: '/v1/skus/{sku}/resume', subject: 'sku', shape: shapes.resume, isKeyed: true, query: ['allow'], requestClass: 'action', fields: ['sku', 'version'] },
  restock: { id: 'restock', method: 'POST', path: '/v1/skus/{sku}/restock', subject: 'sku', shape: shapes.restock, isKeyed: true, query: ['allow'], requestClass: 'action', fields: ['sku', 'version'] },
  adjust: { id: 'adjust', method: 'POST', path: '/v1/skus/{sku}/adjust', subject: 'sku', shape: shapes.adjust, isKeyed: true, requestClass: 'action', fields: ['sku', 'version'] },
  count: { id: 'count', method: 'POST', path: '/v1/skus/{sku}/count', subject: 'sku', shape: shapes.count, isKeyed: true, requestClass: 'action', fields: ['sku', 'version'] },
  countsBatch: { id: 'counts_batch', method: 'POST', path: '/v1/counts/batch', shape: shapes.countsBatch, requestClass: 'action', fields: ['sku', 'version'] },
  move: { id: 'move', method: 'POST', path: '/v1/skus/{sku}/move', subject: 'sku', shape: shapes.move, isKeyed: true, requestClass: 'action', fields: ['sku', 'version'] },
  movementsBatch: { id: 'movements_batch', method: 'POST', path: '/v1/movements/batch', shape: shapes.movementsBatch, requestClass: 'action', fields: ['status'] },
  changeSkus: { id: 'change_skus', method: 'POST', path: '/v1/bulk', shape: shapes.changeSkus, isKeyed: true, query: ['dry_run', 'list_rejected', 'allow'], requestClass: 'action', fields: ['done', 'total'] },
  undoChange: { id: 'undo_change', method: 'POST', path: '/v1/bulk/undo', shape: shapes.undoChange, isKeyed: true, query: ['dry_run', 'list_rejected', 'allow'], requestClass: 'action', fields: ['done', 'total'] },
  getBuyer: { id: 'get_buyer', method: 'GET', path: '/v1/skus/{sku}/buyers/{buyer}', subject: 'sku', shape: shapes.getBuyer, requestClass: 'read', fields: ['sku', 'buyer_id'] },
  resetBuyer: { id: 'reset_buyer', method: 'DELETE', path: '/v1/skus/{sku}/buyers/{buyer}', subject: 'sku', shape: shapes.resetBuyer, isKeyed: true, requestClass: 'action', fields: null },
  resetBuyers: { id: 'reset_buyers', method: 'DELETE', path: '/v1/skus/{sku}/buyers', subject: 'sku', shape: shapes.resetBuyers, isKeyed: true, requestClass: 'action', fields: ['sku'] },
  clearWaitlist: { id: 'clear_waitlist', method: 'DELETE', path: '/v1/skus/{sku}/waitlist', subject: 'sku', shape: shapes.clearWaitlist, isKeyed: true, requestClass: 'action', fields: ['sku', 'canceled'] },
  eraseBuyer: { id: 'erase_buyer', method: 'POST', path: '/v1/buyers/erase', shape: shapes.eraseBuyer, requestClass: 'action', fields: ['erased', 'silent'] },
  listSales: { id: 'list_sales', method: 'GET', path: '/v1/sales', shape: shapes.listSales, requestClass: 'read', fields: ['since', 'until'] },
  getHistory: { id: 'get_history', method: 'GET', path: '/v1/skus/{sku}/history', subject: 'sku', shape: shapes.getHistory, requestClass: 'read', fields: ['sku', 'since'] },
  listNotes: { id: 'list_notes', method: 'GET', path: '/v1/diary', shape: shapes.listNotes, requestClass: 'read', fields: ['data', 'next_cursor'] },
}

class Stockade extends Client {
  /** @param {unknown[]} given */
  reserve(...given) {
    return this.send(operations.reserve, given)
  }

  /** @param {unknown[]} given */
  findReservations(...given) {
    return this.send(operations.findReservations, given)
  }

  /** @param {unknown[]} given */
  getReservation(...given) {
    return this.send(operations.getReservation, given)
  }

  /** @param {unknown[]} given */
  extend(...given) {
    return this.send(operations.extend, given)
  }

  /** @param {unknown[]} given */
  change(...given) {
    return this.send(operations.change, given)
  }

  /** @param {unknown[]} given */
  confirm(...given) {
    return this.send(operations.confirm, given)
  }

  /** @param {unknown[]} given */
  cancel(...given) {
    return this.send(operations.cancel, given)
  }

  /** @param {unknown[]} given */
  cancelKey(...given) {
    return this.send(operations.cancelKey, given)
  }

  /** @param {unknown[]} given */
  reserveBatch(...given) {
    return this.sendBatch(operations.reserveBatch, { itemsField: 'reservations', resultField: 'reservation' }, given)
  }

  /** @param {unknown[]} given */
  actionsBatch(...given) {
    return this.sendBatch(operations.actionsBatch, { itemsField: 'actions', resultField: 'reservation' }, given)
  }

  /** @param {unknown[]} given */
  listReservations(...given) {
    return this.send(operations.listReservations, given)
  }

  /** @param {unknown[]} given */
  release(...given) {
    return this.send(operations.release, given)
  }

  /** @param {unknown[]} given */
  exchange(...given) {
    return this.send(operations.exchange, given)
  }

  /** @param {unknown[]} given */
  ship(...given) {
    return this.send(operations.ship, given)
  }

  /** @param {unknown[]} given */
  cancelShipment(...given) {
    return this.send(operations.cancelShipment, given)
  }

  /** @param {unknown[]} given */
  return(...given) {
    return this.send(operations.return, given)
  }

  /** @param {unknown[]} given */
  shipSku(...given) {
    return this.send(operations.shipSku, given)
  }

  /** @param {unknown[]} given */
  joinWaitlist(...given) {
    return this.send(operations.joinWaitlist, given)
  }

  /** @param {unknown[]} given */
  availability(...given) {
    return this.send(operations.availability, given)
  }

  /** @param {unknown[]} given */
  listAvailability(...given) {
    return this.send(operations.listAvailability, given)
  }

  /** @param {unknown[]} given */
  availabilities(...given) {
    return this.send(operations.availabilities, given)
  }

  /** @param {unknown[]} given */
  admission(...given) {
    return this.send(operations.admission, given)
  }

  /** @param {unknown[]} given */
  createPurchaseToken(...given) {
    return this.send(operations.createPurchaseToken, given)
  }

  /** @param {unknown[]} given */
  events(...given) {
    return this.follow(operations.events, given)
  }

  /** @param {unknown[]} given */
  listSkus(...given) {
    return this.send(operations.listSkus, given)
  }

  /** @param {unknown[]} given */
  getSku(...given) {
    return this.send(operations.getSku, given)
  }

  /** @param {unknown[]} given */
  putSku(...given) {
    return this.send(operations.putSku, given)
  }

  /** @param {unknown[]} given */
  patchSku(...given) {
    return this.send(operations.patchSku, given)
  }

  /** @param {unknown[]} given */
  deleteSku(...given) {
    return this.send(operations.deleteSku, given)
  }

  /** @param {unknown[]} given */
  getSkus(...given) {
    return this.send(operations.getSkus, given)
  }

  /** @param {unknown[]} given */
  pause(...given) {
    return this.send(operations.pause, given)
  }

  /** @param {unknown[]} given */
  resume(...given) {
    return this.send(operations.resume, given)
  }

  /** @param {unknown[]} given */
  restock(...given) {
    return this.send(operations.restock, given)
  }

  /** @param {unknown[]} given */
  adjust(...given) {
    return this.send(operations.adjust, given)
  }

  /** @param {unknown[]} given */
  count(...given) {
    return this.send(operations.count, given)
  }

  /** @param {unknown[]} given */
  countsBatch(...given) {
    return this.sendBatch(operations.countsBatch, { itemsField: 'counts', resultField: 'sku' }, given)
  }

  /** @param {unknown[]} given */
  move(...given) {
    return this.send(operations.move, given)
  }

  /** @param {unknown[]} given */
  movementsBatch(...given) {
    return this.sendBatch(operations.movementsBatch, { itemsField: 'movements', resultField: '' }, given)
  }

  /** @param {unknown[]} given */
  changeSkus(...given) {
    return this.send(operations.changeSkus, given)
  }

  /** @param {unknown[]} given */
  undoChange(...given) {
    return this.send(operations.undoChange, given)
  }

  /** @param {unknown[]} given */
  getBuyer(...given) {
    return this.send(operations.getBuyer, given)
  }

  /** @param {unknown[]} given */
  resetBuyer(...given) {
    return this.send(operations.resetBuyer, given)
  }

  /** @param {unknown[]} given */
  resetBuyers(...given) {
    return this.send(operations.resetBuyers, given)
  }

  /** @param {unknown[]} given */
  clearWaitlist(...given) {
    return this.send(operations.clearWaitlist, given)
  }

  /** @param {unknown[]} given */
  eraseBuyer(...given) {
    return this.send(operations.eraseBuyer, given)
  }

  /** @param {unknown[]} given */
  listSales(...given) {
    return this.send(operations.listSales, given)
  }

  /** @param {unknown[]} given */
  getHistory(...given) {
    return this.send(operations.getHistory, given)
  }

  /** @param {unknown[]} given */
  listNotes(...given) {
    return this.send(operations.listNotes, given)
  }

  /** @param {api.EventsRequest} request */
  async *watch(request = {}) {
    for await (const event of this.events(request)) if (event.type) yield event
  }
}

module.exports = { Stockade }

// Code generated from router/policy/fields.go by "go test ./router/policy -update". DO NOT EDIT.

/**
 * @typedef {object} PolicyField
 * @property {string} name is the JSON name.
 * @property {'units' | 'limit' | 'seconds' | 'time' | 'boolean' | 'choice' | 'group'} kind
 * @property {'' | 'not-bundles' | 'own-stock'} scope says which SKUs can have the field. It is empty for all SKUs.
 * @property {string} label
 * @property {string} inputLabel is the label of the input, which names the unit.
 * @property {string} hint
 * @property {Record<string, string>} [choices] maps each value to its label.
 */

/** @type {PolicyField[]} */
export const POLICY_FIELDS = [
  {
    name: "max_per_reservation",
    kind: "limit",
    scope: "",
    label: "Max per reservation",
    inputLabel: "Max per reservation",
    hint: "",
  },
  {
    name: "max_per_buyer",
    kind: "limit",
    scope: "not-bundles",
    label: "Max per buyer",
    inputLabel: "Max per buyer",
    hint: "",
  },
  {
    name: "buyer_required",
    kind: "boolean",
    scope: "",
    label: "Require a buyer ID",
    inputLabel: "Require a buyer ID",
    hint: "A per-buyer limit always requires one.",
  },
  {
    name: "limit_group",
    kind: "group",
    scope: "not-bundles",
    label: "Limit group",
    inputLabel: "Limit group",
    hint: "SKUs in a group share one per-buyer limit.",
  },
  {
    name: "safety_stock",
    kind: "units",
    scope: "own-stock",
    label: "Safety stock",
    inputLabel: "Safety stock",
    hint: "Units on hand that are not offered for sale.",
  },
  {
    name: "sale_starts_at",
    kind: "time",
    scope: "",
    label: "Sale starts at",
    inputLabel: "Sale starts at",
    hint: "",
  },
  {
    name: "draw_seconds",
    kind: "seconds",
    scope: "",
    label: "Draw length",
    inputLabel: "Draw length (seconds)",
    hint: "Each buyer gets a random turn within this time after the start. 60 suits most sales. A new start time is a new draw.",
  },
  {
    name: "sale_ends_at",
    kind: "time",
    scope: "",
    label: "Sale ends at",
    inputLabel: "Sale ends at",
    hint: "",
  },
  {
    name: "backorder_limit",
    kind: "units",
    scope: "own-stock",
    label: "Pre-order limit",
    inputLabel: "Pre-order limit",
    hint: "Units that can be sold before they are in stock.",
  },
  {
    name: "expected_at",
    kind: "time",
    scope: "not-bundles",
    label: "Restock expected",
    inputLabel: "Restock expected",
    hint: "",
  },
  {
    name: "low_at",
    kind: "units",
    scope: "own-stock",
    label: "Low-stock threshold",
    inputLabel: "Low-stock threshold",
    hint: "Emits a low-stock event at this level.",
  },
  {
    name: "default_ttl_seconds",
    kind: "seconds",
    scope: "not-bundles",
    label: "Default TTL",
    inputLabel: "Default TTL (seconds)",
    hint: "Time until a reservation expires. Default: 600 (10 minutes).",
  },
  {
    name: "max_ttl_seconds",
    kind: "seconds",
    scope: "not-bundles",
    label: "Max TTL",
    inputLabel: "Max TTL (seconds)",
    hint: "Longest TTL that a storefront can request.",
  },
  {
    name: "max_hold_seconds",
    kind: "seconds",
    scope: "not-bundles",
    label: "Max lifetime",
    inputLabel: "Max lifetime (seconds)",
    hint: "Longest a reservation can last, with extensions.",
  },
  {
    name: "late_confirm",
    kind: "choice",
    scope: "not-bundles",
    label: "Late payment",
    inputLabel: "Late payment",
    hint: "",
    choices: {"retake": "Accepted while in stock", "reject": "Rejected"},
  },
  {
    name: "require_token",
    kind: "boolean",
    scope: "",
    label: "Require a purchase token",
    inputLabel: "Require a purchase token",
    hint: "Only buyers whom your waiting room has admitted can reserve.",
  },
  {
    name: "watch",
    kind: "boolean",
    scope: "not-bundles",
    label: "Export metrics",
    inputLabel: "Export metrics",
    hint: "Adds this SKU’s stock to the monitoring dashboards.",
  },
];

/** @type {Record<string, string>} POLICY_LABELS maps the JSON name of each field to the label of its input. */
export const POLICY_LABELS = Object.fromEntries(POLICY_FIELDS.map((f) => [f.name, f.inputLabel]));

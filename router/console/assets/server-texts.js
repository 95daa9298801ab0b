// @ts-check
// The server's messages, as the console shows them. Every response passes through here, so no page can show the API's advice or UTC.

/** @typedef {(at: string) => string} TimeFormat */

// WORD matches the next word of a message. A quoted value is one word, and so is a SKU's name with the word that introduces it.
const WORD = /\(?"(?:[^"\\]|\\.)*"|(?:SKU )?\S+/g;
const API_TIME = /(?<=^\(?)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z(?=[.,;:)]*$)/;

// MESSAGE_FIELDS contain messages.
const MESSAGE_FIELDS = new Set(['summary', 'detail', 'warning', 'divergence', 'old_waitlist', 'what', 'do']);
// DATA_FIELDS contain what users have stored, which must stay as it is.
const DATA_FIELDS = new Set(['data', 'metadata', 'rules', 'before', 'after']);

// withLocalTimes converts the times in a message from the API's format to local time.
export function withLocalTimes(/** @type {string} */ message, /** @type {TimeFormat} */ format) {
  return message.replace(WORD, (word) => word.replace(API_TIME, (at) => (Number.isNaN(Date.parse(at)) ? at : format(at))));
}

// prepareMessages changes the messages in a response, and returns the response. A problem's summary replaces its detail.
export function prepareMessages(/** @type {any} */ response, /** @type {TimeFormat} */ format) {
  if (typeof response !== 'object' || response === null) return response;
  if (typeof response.summary === 'string' && response.code) response.detail = response.summary;
  for (const [name, value] of Object.entries(response)) {
    if (typeof value === 'string' && MESSAGE_FIELDS.has(name)) response[name] = withLocalTimes(value, format);
    else if (!DATA_FIELDS.has(name)) prepareMessages(value, format);
  }
  return response;
}

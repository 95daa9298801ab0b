// These lists name the actions on a reservation as a batch does. The IDs of their operations are the same.

/** Without lines, these actions apply to the whole reservation. */
const wholeOrderActions = ['confirm', 'ship', 'cancel_shipment', 'return']

/** These actions are idempotent, and accept no key. */
const keylessActions = ['confirm', 'cancel', 'extend']

/** These actions accept If-Match, which is the field revision in a batch. */
const conditionalActions = ['confirm', 'change']

module.exports = { conditionalActions, keylessActions, wholeOrderActions }

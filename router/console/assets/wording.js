// The console's version of the API's error messages. The API names the fields and requests to send. The
// console names its own labels and buttons instead.

// RULES contains the labels of a SKU's policy fields. A stock file can use the same labels as its headings.
export const RULES = {
  max_per_buyer: 'Max per buyer',
  max_per_reservation: 'Max per reservation',
  sale_starts_at: 'Sale starts at',
  sale_ends_at: 'Sale ends at',
  safety_stock: 'Safety stock',
  default_ttl_seconds: 'Default TTL (seconds)',
  max_hold_seconds: 'Max lifetime (seconds)',
  backorder_limit: 'Pre-order limit',
  expected_at: 'Restock expected',
  low_at: 'Low-stock threshold',
  limit_group: 'Limit group',
};

// ALLOW_SHORTFALL is the label of the Restock dialog's option that records a loss.
export const ALLOW_SHORTFALL = 'Remove the units even if too few are available';

// LABELS contains the labels of all fields and parameters that a user can fill in.
const LABELS = new Map(Object.entries({
  ...RULES,
  counted_at: 'Counted at',
  delivery: 'Restock reference',
  delta: 'Units to add',
  heading: 'Header row',
  max_ttl_seconds: 'Max TTL',
  on_hand: 'On hand',
  opens_at: 'Sale starts at',
  reason: 'Reason',
  reference: 'Reference',
  sku: 'SKU',
}));

const ASK_FOR_UPGRADE = 'ask your operator to finish the upgrade of Stockade';

// PHRASES pairs each phrase of the API with its replacement. They apply in order.
const PHRASES = [
  // Creating and editing a SKU.
  ['Use PATCH to update its policy', 'To change it, open the SKU and click “Edit policy”'],
  [/has changed since you read it\. Read it again.*/, 'was changed by someone else. Click “Cancel”, and try again.'],
  ['cannot be combined with components', 'cannot be set on a bundle'],
  ['cannot be combined with negative stock', 'cannot be set while the stock is negative'],
  [/ GET \/v1\/skus\/SKU on the admin port lists them\./, ' The bundle’s page lists them.'],

  // Bulk changes and their undo.
  ['record them as a loss (allow_negative)', `click “Restock”, enter the units again and select “${ALLOW_SHORTFALL}”`],
  ['if that is intended, set it to null', 'if that is intended, select “No start time”'],
  ['Split the change, for example by prefix', 'Select fewer SKUs at a time'],
  [/(This|The bulk change with this) Idempotency-Key .*/,
    'This dialog has already sent a change. Close it, and check the stock before you try again.'],
  [/^id belongs to a change that /, 'This change '],
  [/^id belongs to a bulk change with .*/, '“Mark as shipped” and “Delete” cannot be undone.'],
  [/^id does not match any .*? 60 days/, 'This change cannot be undone, because Stockade has no record of it'],

  // Imports.
  ['more than one column that could be on_hand', 'more than one column that could be the quantity'],
  [/(To use it as an inventory count), specify columns=.*?(?=\. |\.?$)/g, '$1, map the column to “On hand” below'],
  [/If it does, specify columns=.*?(?=\. |\.?$)/g, 'If it does, confirm that above'],
  [/Column on_hand is missing: to take the quantity from another column,/g, 'No column contains the quantity:'],
  [/(Column |\/)booked is missing, so the time/g, 'The time'],
  [/, which has this column\. Otherwise, give the time .*? booked=now/g,
    '. Otherwise, fill in “Counted at”, or select “No stock was received or shipped since the count”'],
  [': specify existing=policy,count.', '.'],
  [/specify \w+=.*?(?=\. |\.?$)/g, 'select an option under “File settings”'],
  [/Import with existing=.*/,
    'To change its stock, choose an inventory count or a restock under “Import quantities as”. ' +
    'To change its settings, select “Update policies and names of existing SKUs”.'],
  [/(^|: )booked is (.*) Read the SKU's current book inventory.*/, '$1Column booked is $2 Export the SKU, and count again.'],
  ['Omit tracked to keep the current value', 'Leave that column empty to keep the current value'],
  ['edit on_hand instead', 'edit the column on_hand instead'],
  [/The import no longer matches its plan.*/,
    'The SKUs changed after the preview. Review the new preview and import again.'],
  ['after the plan was created', 'after the preview'],
  [/Call POST \/v1\/skus\/.*/,
    'Select the SKUs in the list and click “Mark as shipped”. Then enter the counts in a new export.'],
  ['use stockade sku import, which sends large files in parts', 'split it into smaller files'],
  [/\. If you used curl -d.*/, '.'],

  // Problems that only an operator can solve.
  [/ a newer format version[:.] .*? with stockade cluster upgrade/g, ` a newer version: ${ASK_FOR_UPGRADE}`],
  ['until you run stockade cluster upgrade', `for now: ${ASK_FOR_UPGRADE}`],
  [/Start these nodes, and then retry\..*/, 'Tell your operator.'],
  [' (X-Timeout-Ms) before it was sent to a shard', ''],
];

// NAME_OR_FIELD matches a field of the API in its group. Its other alternatives match the user's own names, such as
// SKUs and column headings, which must stay as they are.
const NAME_OR_FIELD =
  /"[^"]*"|\(found: .*\)|\(such as [^)]*\)|(?:SKU|[Cc]olumn) [^"\s]\S*|(?:\/?rules)?\/?\b([a-z]+(?:_[a-z]+)+)\b/g;

// inConsoleWords rewrites a message of the API for the console's users.
export function inConsoleWords(message) {
  let result = message;
  for (const [phrase, replacement] of PHRASES) result = result.replace(phrase, replacement);
  return result.replace(NAME_OR_FIELD, (match, field) => (LABELS.has(field) ? fieldLabel(field) : match));
}

// fieldLabel returns the quoted label for a parameter or a JSON Pointer. It returns the name if there is no label.
export function fieldLabel(pointer) {
  const name = pointer.replace(/^\/(rules\/)?/, '');
  return LABELS.has(name) ? `“${LABELS.get(name)}”` : name;
}

// @ts-check
// Code generated from router/problems/overrides.go by "go test ./router/problems -update". DO NOT EDIT.

export const OVERRIDE_LABELS = new Map([
  ['start-in-past', 'Use the past start anyway'],
  ['interrupted-draw', 'Admit these buyers all at once'],
  ['old-waitlist', 'Serve the old waitlist first'],
  ['sold-units', 'Delete the sold units too'],
  ['similar-limit-group', 'Create a separate limit group'],
  ['unknown-exclusion', 'Ignore the unknown exclusion'],
  ['missing-orders', 'Resume without the missing orders'],
  ['may-be-counted', 'Add these units anyway'],
  ['count-creates-sku', 'Create the unknown SKUs'],
  ['empties-catalog', 'Set the omitted SKUs to 0'],
  ['similar-sku', 'Create separate SKUs'],
  ['changed-since-export', 'Overwrite the current values with those in your file'],
  ['emptied-start', 'Remove the start or the draw anyway'],
  ['all-skus', 'Give the token all SKUs'],
]);

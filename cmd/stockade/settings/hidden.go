package settings

// HiddenText is what "stockade config print" shows instead of a value that can contain a secret.
const HiddenText = "(not shown)"

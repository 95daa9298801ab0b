package settings

import "strings"

// HiddenText is what "stockade config print" shows instead of a value that can contain a secret.
const HiddenText = "(not shown)"

// HideIfSecret returns the text of a setting, or HiddenText if the text may contain credentials.
func HideIfSecret(name, text string) string {
	if mayBeSecret(name, text) {
		return HiddenText
	}
	return text
}

// mayBeSecret reports whether the value of a setting may contain credentials.
func mayBeSecret(name, text string) bool {
	switch name {
	case "token":
		return text != "" && !strings.HasPrefix(text, "@")
	case "to":
		return strings.Contains(text, "://") // Any part of a URL can be a secret.
	case "ops-url":
		return strings.Contains(text, "@") // A URL has a user.
	case "otlp":
		return strings.ContainsAny(text, "@?") // The URL has a user or a query.
	}
	return false
}

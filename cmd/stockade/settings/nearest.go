package settings

import "stockade/cmd/stockade/suggest"

// unknownSettingAdvice ends the error for an unknown setting that resembles no known one.
const unknownSettingAdvice = "remove it, or run stockade config print to list all settings"

// nearestSetting returns the name of the setting that key is probably a typo of, or "" if there is none. It never
// returns a setting that weakens security.
func nearestSetting(key string) string {
	var names []string
	for i := range All {
		if name := All[i].Name; name != "insecure" && name != "accept-plain" {
			names = append(names, name)
		}
	}
	if closest := suggest.Closest(key, names); len(closest) > 0 {
		return closest[0]
	}
	return ""
}

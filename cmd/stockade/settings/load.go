package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// configKey names the configuration file itself: by --config or
// STOCKADE_CONFIG, never in the file.
const configKey = "config"

const defaultOrigin = "default"

// logFormatKey is the setting that LogsJSON looks for.
const logFormatKey = "log-format"

// Load merges all sources; flags win over the environment, that over the
// file, that over defaults. A key that no command knows, or a malformed value,
// is an error even where a stronger source overrides it: else it would surface
// on the day when that one is removed.
func Load(flags *pflag.FlagSet, s Scope) (Values, error) {
	all, err := readSources(flags)
	if err != nil {
		return nil, err
	}
	merged := make(Values)
	for _, setting := range settingsInScope(s) {
		merged[setting.Name] = Value{Text: setting.defaultFor(s), Origin: defaultOrigin}
	}
	for _, src := range all {
		src.dropDeprecated(flags.Output(), s)
		if err := src.mergeInto(merged, s); err != nil {
			return nil, err
		}
	}
	return merged, nil
}

// LogsJSON reports whether a command's log is JSON, also when something else in the settings is wrong: what that is
// must be in the log too.
func LogsJSON(flags *pflag.FlagSet) bool {
	if flags.Lookup(logFormatKey) == nil {
		return false // it has no log
	}
	all, _ := readSources(flags) // a file that can't be read says nothing
	for _, src := range slices.Backward(all) {
		if format, given := src.values[logFormatKey]; given {
			return strings.EqualFold(fmt.Sprint(format), "json")
		}
	}
	return false
}

// readSources reads all sources but the defaults, the strongest last. After an error the file has no values.
func readSources(flags *pflag.FlagSet) ([]source, error) {
	environment, given := envSource(), flagSource(flags)
	var path, from string
	for _, src := range []source{environment, given} {
		if named, ok := src.values[configKey]; ok {
			path, from = named.(string), src.describeOrigin(configKey)
			delete(src.values, configKey)
		}
	}
	configured, err := fileSource(path, from)
	return []source{configured, environment, given}, err
}

// source is one place that settings come from.
type source struct {
	values          map[string]any
	rawScalars      map[string]string       // what values were in the file, before YAML took some for numbers
	describeOrigin  func(key string) string // where a key was given, for origins and errors
	unknownKeyError func(key string) error  // the error for a key that no command knows
}

// fileSource reads the YAML file at path, if any. from is the flag or variable
// that named the file.
func fileSource(path, from string) (source, error) {
	src := source{
		describeOrigin: func(string) string { return "file " + path },
		unknownKeyError: func(key string) error {
			if name := nearestSetting(key); name != "" {
				return fmt.Errorf("unknown setting %q in %s: did you mean %q?", key, path, name)
			}
			return fmt.Errorf("unknown setting %q in %s: %s", key, path, unknownSettingAdvice)
		},
	}
	if path == "" {
		return src, nil
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return src, fmt.Errorf("configuration file %s (from %s) does not exist: create the file, or remove %s", path, from, from)
	}
	if err == nil {
		err = src.parseYAML(text)
	}
	if err != nil {
		return src, fmt.Errorf("cannot read configuration file %s (from %s) as YAML: %w", path, from, err)
	}
	return src, nil
}

// parseYAML reads YAML.
func (src *source) parseYAML(text []byte) error {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil || len(document.Content) == 0 {
		return err
	}
	if err := document.Decode(&src.values); err != nil {
		return err
	}
	src.rawScalars = make(map[string]string)
	pairs := document.Content[0].Content
	for i := 0; i+1 < len(pairs); i += 2 {
		if v := pairs[i+1]; v.Kind == yaml.ScalarNode && v.Tag != "!!null" {
			src.rawScalars[pairs[i].Value] = v.Value
		}
	}
	return nil
}

func envSource() source {
	src := source{
		values:         make(map[string]any),
		describeOrigin: func(key string) string { return "environment " + EnvName(key) },
		unknownKeyError: func(key string) error {
			if name := nearestSetting(key); name != "" {
				return fmt.Errorf("unknown setting %s in the environment: did you mean %s?", EnvName(key), EnvName(name))
			}
			return fmt.Errorf("unknown setting %s in the environment: %s", EnvName(key), unknownSettingAdvice)
		},
	}
	for _, variable := range os.Environ() {
		// STOCKADE_URL is what shops call the address of their cluster, often in the same shell.
		if name, text, _ := strings.Cut(variable, "="); strings.HasPrefix(name, envPrefix) && name != "STOCKADE_URL" {
			src.values[strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, envPrefix)), "_", "-")] = text
		}
	}
	return src
}

// flagSource holds the flags that were given; cobra has refused unknown ones
// already.
func flagSource(flags *pflag.FlagSet) source {
	src := source{values: make(map[string]any), describeOrigin: func(key string) string { return "flag --" + key }}
	flags.Visit(func(f *pflag.Flag) {
		if findSetting(f.Name) != nil || f.Name == configKey {
			src.values[f.Name] = f.Value.String()
		}
	})
	return src
}

// dropDeprecated removes the settings of earlier versions, and says so where they had an effect.
func (src source) dropDeprecated(out io.Writer, s Scope) {
	for _, old := range deprecatedSettings {
		if _, given := src.values[old.Name]; given && old.Scope&s != 0 {
			fmt.Fprintf(out, "Setting %s (%s) has been deprecated, %s\n", old.Name, src.describeOrigin(old.Name), old.Help)
		}
		delete(src.values, old.Name)
	}
}

// mergeInto checks a source and copies the settings in scope into merged.
// Settings of other commands are checked and skipped, so that one file can serve
// a whole cluster.
func (src source) mergeInto(merged Values, s Scope) error {
	for _, key := range slices.Sorted(maps.Keys(src.values)) {
		setting := findSetting(key)
		if setting == nil {
			if below, ok := src.values[key].(map[string]any); ok && len(below) > 0 {
				key += "." + slices.Min(slices.Collect(maps.Keys(below)))
			}
			return src.unknownKeyError(key)
		}
		text, err := yamlToFlagText(src.values[key], setting.isList)
		value := Value{Text: text, Origin: src.describeOrigin(key)}
		if written, ok := src.rawScalars[key]; ok && setting.Kind.verbatim && written != text {
			value.Text, value.Former = written, text
		}
		if err == nil {
			err = setting.Kind.validate(value.Text)
		}
		if err != nil {
			return fmt.Errorf("setting %s is %q (%s): the value %w", key, text, src.describeOrigin(key), err)
		}
		if setting.Scope&s != 0 {
			value.Text = cmp.Or(canonicalValue(setting.Kind.allowedValues, value.Text), value.Text)
			merged[key] = value
		}
	}
	return nil
}

var (
	errNoValue   = errors.New("must not be empty: set a value or remove the key")
	errNotScalar = errors.New("must be a single string, number or boolean")
	errNotList   = errors.New("must be a string, number or boolean, or a list of these")
)

// yamlToFlagText turns a YAML value into the text that a flag would have.
func yamlToFlagText(v any, list bool) (string, error) {
	items, isList := v.([]any)
	if isList && list {
		texts := make([]string, len(items))
		for i, item := range items {
			text, err := yamlToFlagText(item, false)
			if err != nil {
				return "", errNotList
			}
			texts[i] = text
		}
		return strings.Join(texts, ","), nil
	}
	switch v := v.(type) {
	case nil:
		return "", errNoValue
	case string:
		return v, nil
	case bool, int, int64, uint64:
		return fmt.Sprint(v), nil
	case float64:
		return strconv.FormatFloat(v, 'g', -1, 64), nil
	}
	return fmt.Sprint(v), errNotScalar
}

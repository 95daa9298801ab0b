package cli

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/problems"
)

// errorTranslator formats API errors for the user of one command. It shows the server's summary, and adds the
// command's flags and arguments.
type errorTranslator struct {
	flags *pflag.FlagSet
	// The idempotency key that the command generated. It is empty if the user passed a key.
	generatedIdempotencyKey string
	sku                     string // The command's SKU argument, or "" if it has none.
}

// argumentByField maps API fields to the names of the corresponding arguments in usage lines.
var argumentByField = map[string]string{"sku": "SKU", "buyer": "BUYER", "quantity": "UNITS", "id": "ID"}

// adviceByCode names the settings and commands that resolve an error. The word SKU is a placeholder for the last argument.
var adviceByCode = map[string]string{
	problems.Unauthorized:            "to send a token, set STOCKADE_TOKEN or --token",
	problems.ShipmentsNeverReported:  "to mark sales as shipped, run: stockade sku ship --sold-before TIME --happened-at TIME SKU",
	api.ImportWarningShortfall:       "to list all shortfalls, run: stockade sku list --filter shortfall",
	allocator.CodeSKUOnSale.String(): "related command: stockade sku pause SKU",
	allocator.CodeSKUExists.String(): "related commands: stockade sku set, stockade sku restock, stockade sku count",

	allocator.CodeReturnSourceRequired.String(): "related flags: --from shipped, --from unshipped",
}

// formatProblem formats an API error as one line, which ends with advice if there is any.
func (t errorTranslator) formatProblem(p *admin.Problem) string {
	advice := FormatAdvice(p.Code, p.Hint)
	if t.sku != "" && p.Hint == nil {
		advice = strings.Replace(advice, "SKU", wording.ShellOperand(t.sku), 1)
	}
	if t.generatedIdempotencyKey != "" {
		advice = t.retryAdvice()
	}
	message := WithLocalTimes(p.OneLine(t.flagOrArgumentName))
	return WithAdvice(WithAdvice(message, t.nextStep(p)), advice)
}

// nextStep returns the command's counterpart of the API's advice that a summary omits, or "".
func (t errorTranslator) nextStep(p *admin.Problem) string {
	hasOwnKey := t.flags.Changed("idempotency-key")
	switch {
	case p.Summary == "" || t.generatedIdempotencyKey != "":
		return ""
	case p.Code == problems.UnknownOutcome && hasOwnKey:
		return "run the command again with the same --idempotency-key"
	case p.Code == problems.UnknownOutcome:
		return "check the result before you run the command again"
	case hasOwnKey && advisesNewKey.MatchString(p.Advice()):
		return "for a new request, pass a new --idempotency-key"
	case p.Code == api.ObjectionInterruptedDraw:
		return "for a new draw, first run: stockade sku set --sale-starts-at TIME SKU"
	}
	return ""
}

var advisesNewKey = regexp.MustCompile(`new (key|Idempotency-Key)`)

// FormatAdvice returns the flags that a hint names or, without a hint, the advice for an error code. It returns "" if
// there is neither.
func FormatAdvice(code string, hint *api.Hint) string {
	if hint == nil {
		return adviceByCode[code]
	}
	var flags []string
	for _, option := range hint.Options {
		flags = append(flags, FormatParameterAsFlag(option.Name, option.Value))
	}
	return "related flags: " + strings.Join(flags, ", ")
}

// WithAdvice appends advice to an error message, unless the advice is empty.
func WithAdvice(message, advice string) string {
	if advice == "" {
		return message
	}
	return message + "; " + advice
}

// FlagName returns the name of the flag that corresponds to an API field, parameter or header, without the leading dashes.
func FlagName(field string) string { return strings.ToLower(strings.ReplaceAll(field, "_", "-")) }

// flagOrArgumentName returns the flag or argument that a field error refers to. If the command has neither, it returns
// the API's name for the field.
func (t errorTranslator) flagOrArgumentName(e api.FieldError) string {
	field, subpath := cmp.Or(e.Header, e.Parameter), ""
	if e.Pointer != nil {
		field, subpath, _ = strings.Cut(strings.TrimPrefix(*e.Pointer, "/"), "/")
	}
	if argument, ok := argumentByField[field]; ok {
		return argument
	}
	flag := t.flags.Lookup(FlagName(field))
	switch {
	case flag == nil:
		return admin.APIFieldName(e)
	case subpath != "":
		return "--" + flag.Name + " at /" + subpath
	}
	return "--" + flag.Name
}

// retryAdvice names the flags with which a second run of the command sends the same request. These are the
// generated idempotency key and the times, which may have been given as "now".
func (t errorTranslator) retryAdvice() string {
	flags := "--idempotency-key " + t.generatedIdempotencyKey
	t.flags.VisitAll(func(f *pflag.Flag) {
		if f.Annotations[timeAnnotation] != nil && f.Value.String() != "" {
			flags += " --" + f.Name + " " + f.Value.String()
		}
	})
	return "run the command again with " + flags + " (without this key, the change may be applied twice)"
}

// translatedError wraps an error with a message that uses the flags and arguments of the failed command.
type translatedError struct {
	err            error
	message        string
	idempotencyKey string // The generated idempotency key that makes a retry safe, or "".
}

// Error implements error.
func (t translatedError) Error() string { return t.message }

func (t translatedError) Unwrap() error { return t.err }

// WithMessage returns an error that wraps err and has the given message. With --json, a problem document in err is still
// printed.
func WithMessage(err error, message string) error { return translatedError{err: err, message: message} }

// TranslateError formats an error of the admin API for the user of cmd. generatedKey is the idempotency key
// that the command generated, or "". The message includes that key if the request may have been applied, because a safe
// retry needs it.
func TranslateError(cmd *cobra.Command, generatedKey string, err error) error {
	p, isProblem := errors.AsType[*admin.Problem](err)
	if isProblem && p.Status != http.StatusGatewayTimeout && p.Status != http.StatusInternalServerError {
		generatedKey = ""
	}
	if isProblem && p.Status == http.StatusUnauthorized {
		if mistake := diagnoseTokenSetting(cmd); mistake != "" {
			return translatedError{err: err, message: mistake + " (stockade explain " + p.Code + ")"}
		}
	}
	t := errorTranslator{flags: cmd.Flags(), generatedIdempotencyKey: generatedKey}
	if strings.HasPrefix(cmd.Use, cmd.Name()+" SKU") {
		t.sku = cmd.Flags().Arg(0)
	}
	switch {
	case isProblem:
		return translatedError{err, t.formatProblem(p), generatedKey}
	case err != nil && generatedKey != "":
		return translatedError{err, err.Error() + "; to retry, " + t.retryAdvice(), generatedKey}
	}
	return err
}

// diagnoseTokenSetting explains a failed authentication that the token setting caused. It returns "" if it finds no
// mistake. An empty token file is not an error before the request, because "token create ... > FILE" starts with one.
func diagnoseTokenSetting(cmd *cobra.Command) string {
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return ""
	}
	path, isFile := strings.CutPrefix(loaded.Text("token"), "@")
	if token, err := loaded.Token(); isFile && err == nil && token == "" {
		return "the request requires an API token, but the token file " + path + " is empty"
	}
	if _, err := os.Stat(path); !isFile && err == nil {
		return "the API token is not valid: to read the token from a file, set STOCKADE_TOKEN or --token to @" + path
	}
	return ""
}

// localProblem is the problem document (RFC 9457) for an error that did not come from the API.
type localProblem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Detail string `json:"detail"`
}

// apiProblem is a problem document of the API, with the fields that a command adds.
type apiProblem struct {
	IdempotencyKey string         `json:"idempotency_key,omitempty"`
	Warning        string         `json:"warning,omitempty"`
	Received       jsontext.Value `json:",embed"` // The document keeps the fields that only newer nodes know.
}

// EncodeProblem encodes an error as a one-line JSON problem document. If the error came from the API and a retry
// needs a generated idempotency key, the document includes that key. It also includes the warning of WarnIfStopFailed
// or WithProblemWarning.
func EncodeProblem(err error) []byte {
	if p, isProblem := errors.AsType[*admin.Problem](err); isProblem {
		document := apiProblem{Warning: warningOf(err), Received: p.RawBody}
		if translated, isTranslated := errors.AsType[translatedError](err); isTranslated {
			document.IdempotencyKey = translated.idempotencyKey
		}
		if line, encodingErr := json.Marshal(&document); encodingErr == nil {
			return line
		}
	}
	// Encoding strings cannot fail.
	line, _ := json.Marshal(localProblem{"about:blank", "The command failed", err.Error()}, jsontext.AllowInvalidUTF8(true))
	return line
}

// warningOf returns the warning that an error carries, or "".
func warningOf(err error) string {
	if _, stopFailed := errors.AsType[failedStopError](err); stopFailed {
		return problems.SalesMayContinue
	}
	if warned, hasWarning := errors.AsType[warnedError](err); hasWarning {
		return warned.warning
	}
	return ""
}

// warnedError is the result of WithProblemWarning.
type warnedError struct {
	error
	warning string
}

func (e warnedError) Unwrap() error { return e.error }

// WithProblemWarning returns an error with the same message. With --json, the API's problem document replaces that
// message, and then gets the warning as a field.
func WithProblemWarning(err error, warning string) error { return warnedError{err, warning} }

// shellSafeWord matches a value that needs no quotes in a shell.
var shellSafeWord = regexp.MustCompile(`^[\w/.,:=+-]+$`)

// FormatParameterAsFlag formats an API parameter and its value as a flag that can be pasted into a shell.
func FormatParameterAsFlag(name, value string) string {
	flag := "--" + FlagName(name)
	switch {
	case value == "true":
		return flag
	case value == "false":
		return flag + "=false"
	case !shellSafeWord.MatchString(value):
		value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
	}
	return flag + " " + value
}

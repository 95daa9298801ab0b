package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/client"
)

func newSKUPutCommand() *cobra.Command {
	var onHand int64
	var replace bool
	cmd := withAPI(&cobra.Command{
		Use:        "put SKU",
		SuggestFor: []string{"create", "add", "new"},
		Short:      "Create a SKU, or replace its whole policy",
		Long: `Create a SKU with --on-hand units, or one that consists of others with --components.
If it exists, nothing is changed, and the command says what --replace would reset:
that replaces the whole policy, and what is not given gets its default.
"stockade sku set" changes only what is given.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.Flags().Int64Var(&onHand, "on-hand", 0, "units to create the SKU with")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace the policy of a SKU that exists")
	createOnly := cmd.Flags().Bool("create-only", false, "fail when the SKU exists")
	_ = cmd.Flags().MarkDeprecated("create-only", "put only creates unless there is --replace") // it exists
	policy := newPolicyFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *createOnly && replace {
			return usagef(cmd, "--create-only can't be combined with --replace")
		}
		body, header, err := policy.request(cmd)
		if err != nil {
			return err
		}
		for field, value := range body {
			if value == nil { // its default, which PUT gives to what is not there
				delete(body, field)
			}
		}
		if cmd.Flags().Changed("on-hand") {
			body["on_hand"] = json.RawMessage(strconv.FormatInt(onHand, 10))
		}
		header["Idempotency-Key"] = client.NewKey()
		if !replace {
			if header["If-Match"] != "" {
				return usagef(cmd, "--if-match is for --replace")
			}
			header["If-None-Match"] = "*"
		} else if header["If-Match"] == "" && !cmd.Flags().Changed("on-hand") {
			header["If-Match"] = "*" // also what is to open later
		}
		err = ask(cmd, admin.Request{Method: http.MethodPut, Path: skuPath(args[0], ""), Header: header, Body: body}, showSKU)
		var p *admin.Problem
		if !replace && errors.As(err, &p) && p.Status == http.StatusPreconditionFailed {
			return translated{err: err, line: policy.resets(cmd, args[0])}
		}
		return err
	}
	return cmd
}

func newSKUSetCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:        "set SKU",
		SuggestFor: []string{"update", "change", "edit", "patch"},
		Short:      "Change a part of a SKU's policy",
		Long: `Change what is given of a SKU's policy, and nothing else. An empty text resets to
the default, as in --sale-ends-at "". --metadata is merged into the existing object;
a null removes a name.`,
		Example: "  stockade sku set demo --max-per-buyer 2 --sale-ends-at 2026-11-28T00:00:00Z",
		Args:    cobra.ExactArgs(1),
	})
	policy := newPolicyFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body, header, err := policy.request(cmd)
		if err != nil {
			return err
		}
		if len(body) == 0 {
			return usagef(cmd, "give at least one field to change")
		}
		return ask(cmd, admin.Request{Method: http.MethodPatch, Path: skuPath(args[0], ""), Header: header, Body: body}, showSKU)
	}
	return cmd
}

// policyFlags are the fields of a SKU's policy as flags, with the API's defaults.
type policyFlags struct{ *pflag.FlagSet }

func newPolicyFlags(cmd *cobra.Command) policyFlags {
	f := pflag.NewFlagSet("policy", pflag.ContinueOnError)
	f.Int64("safety-stock", 0, "units withheld from sale")
	f.Int64("backorder-limit", 0, "units that may be sold before they are there")
	f.String("expected-at", "", "`TIME` when more units are to come, for the shop window")
	f.Int64("low-at", 0, "tell by an event when so few units are left (0: never)")
	f.Int64("max-per-reservation", 0, "most units in one reservation (0: no limit)")
	f.Int64("max-per-buyer", 0, "most units one buyer may hold and have bought (0: no limit)")
	f.String("limit-group", "", "`NAME` of the SKUs that share max-per-buyer, such as the sizes of a product")
	f.Int64("default-ttl-seconds", int64(allocator.DefaultTTL/1000), "lifetime of a reservation that does not ask for another")
	f.Int64("max-ttl-seconds", int64(allocator.MaxTTL/1000), "longest time that a reservation or an extension may ask for")
	f.Int64("max-hold-seconds", 0, "longest hold over all extensions (0: no limit)")
	f.String("late-confirm", string(api.LateConfirmRetake), "what confirming an expired reservation does: `retake|reject`")
	f.String("sale-starts-at", "", "`TIME` the sale opens, as 2026-11-27T09:00:00Z")
	f.String("sale-ends-at", "", "`TIME` the sale closes")
	f.Bool("watch", false, "give the SKU metric series of its own (stockade_watched_units)")
	f.Bool("require-token", false, "reserve only with a purchase token")
	f.Bool("buyer-required", false, "reserve only with a buyer's id, without which no limit for buyers holds")
	f.String("components", "", "`SKU=UNITS,...` that one unit consists of, instead of stock of its own")
	f.String("metadata", "", "a `JSON` object to keep with the SKU")
	cmd.Flags().AddFlagSet(f)
	cmd.Flags().Uint64("if-match", 0, "change this `VERSION` only")
	_ = cmd.RegisterFlagCompletionFunc("late-confirm", cobra.FixedCompletions( // the flag exists: see above
		[]cobra.Completion{string(api.LateConfirmRetake), string(api.LateConfirmReject)}, cobra.ShellCompDirectiveNoFileComp))
	return policyFlags{f}
}

// components reads what a SKU shall consist of.
func components(cmd *cobra.Command, text string) (json.RawMessage, error) {
	var all []api.Component
	for part := range strings.SplitSeq(text, ",") {
		at := strings.LastIndexByte(part, '=')
		units, err := strconv.ParseInt(part[at+1:], 10, 64)
		if at < 1 || err != nil {
			return nil, usagef(cmd, "--components %q is not like lamp=1,bulb=2", text)
		}
		all = append(all, api.Component{SKU: part[:at], Quantity: units})
	}
	return json.Marshal(all)
}

// fieldOf is the API's name of a flag's field.
func fieldOf(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// request returns the headers and the fields of the flags that were given; an
// empty text becomes null.
func (p policyFlags) request(cmd *cobra.Command) (body map[string]json.RawMessage, header map[string]string, err error) {
	body, header = make(map[string]json.RawMessage), make(map[string]string)
	p.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || err != nil {
			return
		}
		body[fieldOf(f.Name)], err = fieldValue(cmd, f)
	})
	if version, _ := cmd.Flags().GetUint64("if-match"); version != 0 {
		header["If-Match"] = fmt.Sprintf("%q", strconv.FormatUint(version, 10))
	} else if err == nil && cmd.Flags().Changed("if-match") {
		err = usagef(cmd, "--if-match is 0: versions begin with 1")
	}
	return body, header, err
}

// fieldValue is a flag's value as JSON; nil for an empty text.
func fieldValue(cmd *cobra.Command, f *pflag.Flag) (json.RawMessage, error) {
	text := f.Value.String()
	switch {
	case text == "":
		return nil, nil
	case f.Name == "components":
		return components(cmd, text)
	case f.Value.Type() != "string":
		return json.RawMessage(text), nil
	case f.Name == "metadata":
		if !json.Valid([]byte(text)) {
			return nil, usagef(cmd, "--metadata is not JSON")
		}
		return json.RawMessage(text), nil
	case strings.HasSuffix(f.Name, "-at") && new(api.Time).UnmarshalText([]byte(text)) != nil:
		return nil, usagef(cmd, "--%s %q is not a time such as %s", f.Name, text, time.DateOnly+"T09:00:00Z")
	}
	return json.Marshal(text)
}

// resets says that a SKU exists, and which fields of its policy a replacement
// would reset.
func (p policyFlags) resets(cmd *cobra.Command, sku string) string {
	var now map[string]json.RawMessage
	var lost []string
	body, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(sku, "")})
	if err == nil && decode(body, &now) == nil {
		p.VisitAll(func(f *pflag.Flag) {
			value := strings.Trim(string(now[fieldOf(f.Name)]), `"`)
			if !f.Changed && value != "" && value != f.DefValue {
				lost = append(lost, "--"+f.Name+" (now "+value+")")
			}
		})
	}
	text := "SKU " + sku + " exists, and nothing was changed. "
	if len(lost) > 0 {
		text += "Replacing its policy would reset " + strings.Join(lost, ", ") + ". "
	}
	return text + `To change only what you name use "stockade sku set", to add units "stockade sku restock", ` +
		"to replace the whole policy --replace (stockade explain precondition-failed)"
}

package skucmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

// errImportCanceled is returned if the user does not answer a question about a stock file.
var errImportCanceled = errors.New("canceled: nothing was imported")

// isInteractive reports whether a person is there to answer questions. A script that was started from a terminal
// inherits its input, so it is recognized by what it does with the output.
func isInteractive(cmd *cobra.Command) bool {
	return cli.IsTerminal(cmd.InOrStdin()) && cli.IsTerminal(cmd.OutOrStdout()) && cli.IsTerminal(cmd.ErrOrStderr()) && !cli.WantsJSON(cmd)
}

// askAboutDoubts asks the user about each doubt that affects the import, and stores each answer in its flag. It leaves
// the file at its start.
func (im *importer) askAboutDoubts(name string, file io.ReadSeeker) error {
	answers := bufio.NewReader(im.cmd.InOrStdin())
	for {
		parts, err := im.previewReading(name, file)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(parts, func(p api.ImportPart) bool { return p.Doubtful })
		if i < 0 {
			return nil
		}
		option, err := promptForOption(im.cmd.ErrOrStderr(), answers, &parts[i])
		if err != nil {
			return err
		}
		parameter := parts[i].Parameter
		value := strings.TrimPrefix(im.flagValueForParameter(parameter)+","+option.Value, ",")
		flag := cli.FormatParameterAsFlag(parameter, value)
		fmt.Fprintf(im.cmd.ErrOrStderr(), "To skip this question next time, pass %s.\n\n", flag)
		if err := im.cmd.Flags().Set(parameter, value); err != nil {
			return err
		}
	}
}

// previewReading returns the decisions about a file. If the file has doubts, a dry run shows whether they
// affect any stock. It leaves the file at its start.
func (im *importer) previewReading(name string, file io.ReadSeeker) ([]api.ImportPart, error) {
	if err := im.readFile(name, file); err != nil {
		return nil, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil || len(im.File.Doubts) == 0 {
		return im.File.Reading.Parts, err
	}
	preview := *im
	preview.dryRun = true
	summary, err := preview.importFile(name, file)
	if err != nil {
		return nil, err
	}
	_, err = file.Seek(0, io.SeekStart)
	return summary.Reading.Parts, err
}

// promptForOption asks a question until the user enters the number of an option. An empty answer cancels.
func promptForOption(w io.Writer, answers *bufio.Reader, question *api.ImportPart) (api.ImportOption, error) {
	fmt.Fprintln(w, question.Reason)
	if len(question.Options) == 1 && question.Value == "" { // No option applies yet, so this is a yes-or-no question.
		fmt.Fprint(w, "Enter y for yes, or anything else to cancel: ")
		line, _ := answers.ReadString('\n') // The end of the input cancels too.
		if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(line))) {
			return api.ImportOption{}, errImportCanceled
		}
		return question.Options[0], nil
	}
	for i, option := range question.Options {
		fmt.Fprintf(w, "  %d. %s\n", i+1, option.Result)
	}
	choices := "1"
	if len(question.Options) > 1 {
		choices += " to " + strconv.Itoa(len(question.Options))
	}
	for {
		fmt.Fprintf(w, "Enter %s, or nothing to cancel: ", choices)
		line, _ := answers.ReadString('\n') // The end of the input cancels too.
		line = strings.TrimSpace(line)
		if line == "" {
			return api.ImportOption{}, errImportCanceled
		}
		if n, err := strconv.Atoi(line); err == nil && n >= 1 && n <= len(question.Options) {
			return question.Options[n-1], nil
		}
	}
}

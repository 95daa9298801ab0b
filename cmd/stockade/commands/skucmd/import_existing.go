package skucmd

import (
	"bufio"
	"fmt"
	"io"
	"slices"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router/api"
)

// A file with both new and existing SKUs is often a delivery whose flag was forgotten. If the command created its new
// SKUs, the corrected import would add their units a second time.

const quantityMeaningAdvice = "if it lists received units, pass --delivery; if it lists all units on hand, pass --existing count; " +
	"to create only the new SKUs, pass --only-new"

// mayCreateOnlySome reports whether the flags leave open what the import should do with a file that has existing SKUs.
func (im *importer) mayCreateOnlySome() bool {
	return !im.UpdatesExisting() && im.flagValueForParameter("only_new") == ""
}

// checkForExistingSKUs previews a file, and returns an error if its new SKUs must not be created. answers is nil if nobody
// can be asked. It leaves the file at its start.
func (im *importer) checkForExistingSKUs(name string, file io.ReadSeeker, answers *bufio.Reader) error {
	preview, err := im.previewFile(name, file)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(preview.Reasons, isRetryable); i >= 0 {
		return fmt.Errorf("nothing was imported, because the preview of %s failed: %s", name, preview.Reasons[i].Detail)
	}
	existing, _ := countExistingSKUs(preview)
	if answers == nil || existing == 0 || preview.Created == 0 {
		return rejectIfOnlySomeAreNew(name, preview)
	}
	w := im.cmd.ErrOrStderr()
	fmt.Fprintf(w, "%s: %s.\nCreate only the new SKUs?\n", describeMixedFile(name, preview), quantityMeaningAdvice)
	return promptForYes(w, answers)
}

// rejectIfOnlySomeAreNew returns an error if a preview has both new and existing SKUs. It accepts existing SKUs that match
// their rows, so that a script can repeat an import to finish it.
func rejectIfOnlySomeAreNew(name string, preview *api.ImportSummary) error {
	existing, matching := countExistingSKUs(preview)
	if preview.Created == 0 || existing == matching {
		return nil
	}
	return fmt.Errorf("nothing was imported, because %s: %s", describeMixedFile(name, preview), quantityMeaningAdvice)
}

// countExistingSKUs returns the number of rows that are rejected because their SKUs exist, and how many of those SKUs have
// the stock and the policy of their rows.
func countExistingSKUs(s *api.ImportSummary) (existing, matching int) {
	for _, reason := range s.Reasons {
		if reason.Code == allocator.CodeSKUExists.String() {
			existing += reason.Count
		}
		if reason.MatchesFile {
			matching += reason.Count
		}
	}
	return existing, matching
}

func describeMixedFile(name string, preview *api.ImportSummary) string {
	existing, _ := countExistingSKUs(preview)
	return fmt.Sprintf("%s has %s and %s", name, wording.Count(preview.Created, "new SKU"), wording.Count(existing, "existing SKU"))
}

package bulk

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/cluster/text"
)

// checkAccountName applies the API's rule for names.
func checkAccountName(s string) error {
	if !wire.IsAccountName(s) {
		return errors.New("its account's name must be 1 to 128 bytes of UTF-8 without control characters")
	}
	return nil
}

// checkNameFromFile also refuses a name that a spreadsheet has damaged.
func checkNameFromFile(s string) error {
	if err := spreadsheet.Damage(s); err != nil {
		return fmt.Errorf("its account's name is damaged: %w", err)
	}
	return checkAccountName(s)
}

// parseAccountCell returns the name in a table's cell, without the escaping of Strongroom's own CSV.
func parseAccountCell(cell string) (string, error) {
	if err := tabular.CheckValues(cell); err != nil {
		return cell, err
	}
	if name := spreadsheet.UnescapeCell(cell); name != cell {
		return name, checkAccountName(name)
	}
	return cell, checkNameFromFile(cell)
}

var (
	distinguishedName = text.NewPattern(`(?i)^(cn|uid|ou|dc|sn|mail)\s*=`)
	commonName        = text.NewPattern(`(?i)^(?:cn|uid)=([^,=\\]+)$`)
	spreadsheetNumber = text.NewPattern(`^\d+[.,]00?$|^\d{1,3}(,\d{3})+$`)
	mojibake          = text.NewPattern("[ÃÂ][\u00a0-\u00bfŸ–œ„]")
	spreadsheetDate   = text.NewPattern(`^(19|20)\d\d-[01]\d-[0-3]\d( |$)|^[0-3]?\d[./][0-3]?\d[./](19|20)?\d\d$|` +
		`^\d\d?-(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)(-\d\d)?$`)
	countLine = text.NewPattern(`(?i)^\(?\d+ \(?(rows?|users?|accounts?|entries|records?|items?|people|` +
		`results?|employees|zeilen?|benutzer|einträge)\b|` +
		`^((grand |sub)?total|sum|count|summe|gesamt|gesamtergebnis|anzahl)([ :=]+\d.*|:)?$`)
	programOutput = text.NewPattern(`(?i):( |$)|^@\{|^(mailto|smtp):|<.*@.*>|^PS [A-Z]:\\|^X'[0-9a-f]+'$`)
	// layoutMark matches bullets, numbering, Markdown, the lines of a box, and columns between spaces or colons.
	layoutMark = text.NewPattern(`^([-*+>–]|\d+[.)]) |^[•◦▪·\x60]|^\*.*\*$|\]\(|[─-╿]|\S  +\S|:\d+:\d+:`)
)

// AsWrittenAdvice ends a message about a name that is in doubt.
const AsWrittenAdvice = "; if the name is right, give --names-as-written"

// Doubt says why no account is created with a name, though the API allows it. An account that exists is used as it is.
func Doubt(name string) string {
	switch {
	case distinguishedName.MatchString(name):
		return "its name is a distinguished name; --accounts maps such names to accounts"
	case spreadsheetNumber.MatchString(name):
		return "a spreadsheet has formatted its name as a number"
	case slices.Contains([]string{"NULL", `\N`, "N/A", "n/a", "NaN", "None", "-"}, name):
		return "its name stands for a missing value"
	case strings.ContainsRune(name, utf8.RuneError) || mojibake.MatchString(name):
		return "a program has saved its name in the wrong encoding"
	case strings.ContainsAny(name, "\u00a0\u00ad\u200b\u200e\u200f\u2060\ufeff") || name != strings.TrimSpace(name):
		return "its name has a character that can't be seen"
	case strings.Contains(name, "?"):
		return "its name has a question mark, which a wrong encoding puts for a letter; in PowerShell, give Export-Csv -Encoding UTF8"
	case strings.HasSuffix(name, "...") || strings.HasSuffix(name, "…"):
		return "its name is cut off; in PowerShell, use Export-Csv"
	case spreadsheetDate.MatchString(name):
		return "its name is a date, perhaps because a spreadsheet has taken it for one"
	case countLine.MatchString(name):
		return "it is a count or a sum, not a name"
	case programOutput.MatchString(name), layoutMark.MatchString(name):
		return "it has a label or other text besides a name"
	case !strings.ContainsFunc(name, func(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Number, unicode.So) }):
		return "it has neither a letter nor a digit"
	}
	return ""
}

// WhyNotCreated is Doubt, and also knows what the row's list says against it.
func (row Name) WhyNotCreated() string { return cmp.Or(Doubt(row.Account), row.doubt) }

// spellings has the first row of each name, whatever its letter case.
type spellings map[string]*Row

// noteAmbiguousName adds a note to a row whose name may have been meant as another.
func (s spellings) noteAmbiguousName(r *Row) {
	composed := norm.NFC.String(r.Account)
	if composed != r.Account {
		r.Notes = append(r.Notes, "its account's name has accents as separate characters (NFD), unlike a name that people type")
	}
	key := strings.ToLower(composed)
	if first := s[key]; first == nil {
		s[key] = r
	} else if first.Account != r.Account {
		r.Notes = append(r.Notes, fmt.Sprintf(
			"its account differs from that of line %d only in letter case; they are two accounts unless the tenant folds names", first.Line,
		))
	}
}

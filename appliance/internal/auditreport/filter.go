package auditreport

import (
	"encoding/hex"
	"fmt"
	"path"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// Filter selects the events that have each value that is given.
type Filter struct {
	Person, Kind, Outcome, Client string
	Range                         export.Asked // the report's period
}

const anyRefusal = "refused"

func (f Filter) check() error {
	if err := audit.CheckKind(f.Kind); err != nil {
		return fmt.Errorf("--kind %w", err)
	}
	if err := audit.CheckOutcome(f.Outcome); err != nil && f.Outcome != anyRefusal {
		return fmt.Errorf("--outcome %q %w", f.Outcome, err)
	}
	_, err := f.Range.Matcher()
	return err
}

// String is empty if all events of the period are selected.
func (f Filter) String() string {
	var given []string
	for _, flag := range [][2]string{
		{"person", f.Person}, {"kind", f.Kind}, {"outcome", f.Outcome}, {"client", f.Client},
	} {
		if flag[1] != "" {
			given = append(given, fmt.Sprintf("%s %q", flag[0], flag[1]))
		}
	}
	return strings.Join(given, ", ")
}

func (f Filter) newMatcher(names *people) (func(*event) bool, error) {
	isPerson, err := f.newPersonMatcher(names)
	return func(e *event) bool {
		return e.concerns(isPerson) &&
			(f.Kind == "" || f.Kind == string(e.kind)) &&
			(f.Outcome == "" || e.hasOutcome(f.Outcome)) &&
			(f.Client == "" || f.Client == e.Actor || f.Client == e.client || f.Client == path.Base(e.Actor))
	}, err
}

// hasOutcome judges a sign-in by its row: the entries of single sign-on and of a denial both say "done".
func (e *event) hasOutcome(outcome string) bool {
	switch {
	case outcome == anyRefusal:
		return e.isRefused()
	case e.row.Result == audit.SignInAdmitted:
		return outcome == "accepted"
	case e.row.Result == audit.SignInWaived:
		return outcome == string(audit.SignInWaived)
	case e.row.Result == audit.SignInRefused:
		return outcome == e.row.Reason || outcome == "refused-by-rule" && e.row.Rule != ""
	}
	return outcome == e.Outcome
}

// newPersonMatcher refuses a name that nobody has: an empty list would look like an answer.
func (f Filter) newPersonMatcher(names *people) (func(pseudonym string) bool, error) {
	if f.Person == "" {
		return func(string) bool { return true }, nil
	}
	wanted := map[string]bool{}
	for id, p := range names.byPseudonym {
		if strings.EqualFold(p.name, f.Person) || strings.EqualFold(p.account, f.Person) {
			wanted[hex.EncodeToString(id[:])] = true
		}
	}
	switch digits := strings.TrimPrefix(f.Person, "unnamed "); {
	case len(wanted) > 0:
		return func(pseudonym string) bool { return wanted[pseudonym] }, nil
	case len(digits) >= shownDigits && strings.Trim(digits, "0123456789abcdef") == "":
		return func(pseudonym string) bool { return strings.HasPrefix(pseudonym, digits) }, nil
	case names.Record == nil:
		return nil, fmt.Errorf("--person %q needs --names, because the log has only pseudonyms", f.Person)
	}
	return nil, fmt.Errorf("--person: the names file has no account or login %q; an erased account may have only its pseudonym", f.Person)
}

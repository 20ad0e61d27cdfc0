package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Operation says what the name in [Entry.Operation] means. Everything that shows entries to people takes its words from here.
type Operation struct {
	Kind Kind
	// Words say what was tried, whatever the outcome. For KindSignIn, they name the proof.
	Words string
	// SubjectIsTenant says that the entry has its tenant in the subject.
	SubjectIsTenant bool
}

// Kind is a group of operations.
type Kind string

// The kinds of operations.
const (
	KindSignIn         Kind = "sign-in"      // a proof that lets somebody in if it is accepted
	KindSignInStep     Kind = "sign-in-step" // what comes before and after that proof
	KindReset          Kind = "reset"        // a factor is taken away, or a way around it is opened
	KindSeed           Kind = "seed"         // a seed is outside the hardware
	KindFactor         Kind = "factor"
	KindAccount        Kind = "account"
	KindPolicy         Kind = "policy"
	KindApproval       Kind = "approval"
	KindAdministration Kind = "administration"
	KindRead           Kind = "read"
	KindSystem         Kind = "system"
	KindUnknown        Kind = "unknown" // an operation of a later release
)

// Kinds lists all kinds.
func Kinds() []Kind {
	return []Kind{
		KindSignIn, KindSignInStep, KindReset, KindSeed, KindFactor, KindAccount, KindPolicy, KindApproval, KindAdministration,
		KindRead, KindSystem, KindUnknown,
	}
}

// DescribeOperation looks an operation up. An unknown one has KindUnknown, and its name as its words.
func DescribeOperation(name string) Operation {
	if o, isKnown := operations[name]; isKnown {
		return o
	}
	return Operation{Kind: KindUnknown, Words: name}
}

// DescribeOutcome returns the words for an outcome, or its name if it is unknown.
func DescribeOutcome(name string) string { return cmp.Or(outcomes[name], name) }

// CheckOperation refuses a name that no entry has, and suggests near ones. The empty name passes. The error doesn't repeat the name.
func CheckOperation(name string) error { return checkName(operations, "operation", name) }

// CheckOutcome is CheckOperation for an outcome.
func CheckOutcome(name string) error { return checkName(outcomes, "outcome", name) }

// CheckKind is CheckOperation for a kind.
func CheckKind(name string) error {
	if name == "" || slices.Contains(Kinds(), Kind(name)) {
		return nil
	}
	return fmt.Errorf("must be one of %v", Kinds())
}

const maxSuggestions = 8

func checkName[Row any](table map[string]Row, noun, name string) error {
	if _, isKnown := table[name]; isKnown || name == "" {
		return nil
	}
	typed := strings.ToLower(truncateUTF8(name, MaxField))
	nearest := slices.SortedFunc(maps.Keys(table), func(a, b string) int {
		return cmp.Or(cmp.Compare(measureLikeness(typed, b), measureLikeness(typed, a)), strings.Compare(a, b))
	})
	return fmt.Errorf("is no %s of the log; the nearest are %s", noun, strings.Join(nearest[:maxSuggestions], ", "))
}

// measureLikeness is the share of letter pairs that two names have in common. So it finds parts of names as well as typos.
func measureLikeness(typed, known string) float64 {
	shared := 0
	for i := range len(known) - 1 {
		if strings.Contains(typed, known[i:i+2]) {
			shared++
		}
	}
	return float64(shared) / float64(len(typed)+len(known))
}

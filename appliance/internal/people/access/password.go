package access

// PasswordChecker says who checks the first factor at an application. It is empty if that is unknown.
type PasswordChecker string

// The checkers.
const (
	CheckedByConnector PasswordChecker = "the connector"
	// CheckedByApplication is a claim of the configuration, which Strongroom can't test.
	CheckedByApplication PasswordChecker = "the application"
	CheckedByNobody      PasswordChecker = "nobody"
)

var passwordCheckerRanks = map[PasswordChecker]int{CheckedByNobody: 1, CheckedByApplication: 2, CheckedByConnector: 3}

// IsWeakerThan reports whether a wrong password may get further with this checker than with another.
func (p PasswordChecker) IsWeakerThan(other PasswordChecker) bool {
	return passwordCheckerRanks[p] < passwordCheckerRanks[other]
}

package site

import (
	"fmt"
	"net/netip"

	"strongroom.internal/cluster/account"
)

// GuessCodes enters just enough different wrong codes for a warning.
func GuessCodes(enter func(code string)) {
	for i := range account.WrongCodesToWarn {
		enter(fmt.Sprintf("%06d", i))
	}
}

// GuessCodesAtPortal causes a warning, as someone would who has a user's password and no second factor.
func (s *Site) GuessCodesAtPortal(login, password string) {
	s.T.Helper()
	step := s.NewBrowser().Get("/").Submit("/", Fields{"user": login, "password": password})
	GuessCodes(func(code string) { step.EnterCode(code) })
}

// LocateAllIn makes the node find every IP address in one place. Call it before the first sign-in.
func (s *Site) LocateAllIn(place string) {
	s.Node.Locate = func(netip.Addr) account.Place { return account.Place{Label: place} }
}

package radius

import (
	"context"
	"crypto/subtle"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// passwordCheck is the one check of a password that a request gets. Otherwise, one typo would count twice towards the
// directory's lockout.
type passwordCheck struct {
	password wire.Secret // zero before the check
	person   Person
	err      error
}

// authenticatePerson asks the directory the first time, and repeats its answer afterwards.
func (c *passwordCheck) authenticatePerson(password wire.Secret, askDirectory func() (Person, error)) (Person, error) {
	if c.password.IsZero() {
		c.password = password
		c.person, c.err = askDirectory()
	}

	if subtle.ConstantTimeCompare([]byte(c.password.Reveal()), []byte(password.Reveal())) != 1 {
		return Person{Login: c.person.Login, Refused: "enrol_until has just changed, and counts from the next try"}, nil
	}
	return c.person, c.err
}

// hideRefusalInOutage returns silence if a password was checked and the cluster can't be used, and otherwise nil. A
// right password gets no answer in an outage, so a rejection would tell the two apart.
func (x exchange) hideRefusalInOutage() *reply {
	if x.passwordCheck.password.IsZero() {
		return nil
	}

	_, err, _ := x.outageProbes.Do("", func() (any, error) { // so a flood of guesses has one call under way
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		return nil, x.cluster.CanVerify(ctx)
	})
	if err == nil {
		return nil
	}

	// The gateway repeats the request. The directory must not count the same typo each time.
	silence := x.dropForClusterError(err)
	silence.staysSilent = true
	return &silence
}

// endsWithFirstCode says how to read a waived person's text that could end with a code. It is all their password,
// unless their account waits for an app's first code, and they have typed a comma or a rule overrides the waiver.
func (x exchange) endsWithFirstCode(ctx context.Context, a attempt, split parsedInput, person Person) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	account, err := x.cluster.GetAccount(ctx, person.Account)
	isApp := func(k wire.Credential) bool { return k.Kind == wire.KindAuthenticator }
	if err != nil || !slices.ContainsFunc(account.Credentials, isApp) {
		return false
	}
	if strings.HasPrefix(a.typed.Reveal(), split.password.Reveal()+",") {
		return true
	}

	address, _ := netip.ParseAddr(a.address)
	admission, err := x.access.Admit(ctx, x.from, person, address)
	return err == nil && admission.NeedsFactor
}

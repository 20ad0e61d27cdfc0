// Package radius lets VPN gateways and older clients ask the cluster whether a person is the owner of an account. It is
// a RADIUS server (RFC 2865, UDP, PAP), and a client of the cluster with the certificate of a front-end.
//
// User-Name is the account. The configuration says which forms of User-Password a gateway sends: see [Form]. Another text
// is rejected, and the cluster isn't asked about it. Nothing is guessed from the text alone: an old password may well
// end with digits, and each wrong code is charged to the account.
//
// With a [Directory], the server checks the password first. A wrong one is rejected before the cluster is asked, so it rings
// no phone, spends no code and isn't charged.
//
// If the cluster accepts the proof, the answer is Access-Accept, otherwise Access-Reject. The answer never says why, unless
// the password is right, and has expired or [Access] refuses the person. All other rejections of a gateway have the same
// hint, which says what to type there.
// If the cluster or the directory can't be asked, or the cluster refuses this server's key, there is no answer, and the gateway
// tries another server. Status-Server (RFC 5997) is answered in the same way.
//
// RADIUS rests on MD5. Against forged answers (Blast-RADIUS, CVE-2024-3596), an Access-Request must have a
// Message-Authenticator (RFC 3579, Section 3.2) unless its gateway is exempt, and each answer to one begins with one. RADIUS
// is still not fit for an open network: somebody who sees a packet can guess a weak shared secret, and then read the
// password.
package radius

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"strongroom.internal/api/typed"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// MinSecret is the shortest shared secret in bytes (RFC 2865, Section 3).
const MinSecret = 16

// Client describes the RADIUS gateways of one network, which may send requests.
type Client struct {
	Network netip.Prefix // the bits behind the mask are zero
	Secret  *hsm.Secret  // shared with the gateways; at least MinSecret bytes
	Service string       // the service that they open, for app passwords
	Accepts []Form       // at least one

	// AllowUnsigned answers Access-Requests without a Message-Authenticator, unless they have a Proxy-State.
	AllowUnsigned bool
	// ChecksPassword says that the gateways check the password themselves. Then the directory only looks people up.
	ChecksPassword bool
	// CodeDigits is the length of a code that follows a password without a comma, if the directory checks that password; 0: 6.
	CodeDigits int
	typed.NameRules
	// Attributes are sent with each Access-Accept. The first of Groups to which the person belongs replaces those that it has.
	Attributes Attributes
	Groups     []Group
	// GroupList sends the person's groups with each Access-Accept; nil: they aren't sent.
	GroupList *GroupList
	Encoding  Encoding
	// Accounting acknowledges Accounting-Requests (RFC 2866). Nothing of them is recorded.
	Accounting bool
}

// Attributes tell a gateway what a person may do. Each has 253 bytes at most. An empty one isn't sent.
type Attributes struct{ Class, FilterID string }

// Group gives the members of a group in the directory their attributes.
type Group struct {
	Name       string // as in Person.Groups
	Attributes Attributes
}

// maxAttribute is the length of the longest value of an attribute in bytes (RFC 2865, Section 5).
const maxAttribute = 253

func (a Attributes) isWithinSizeLimit() bool {
	return max(len(a.Class), len(a.FilterID)) <= maxAttribute
}

func (c Client) attributesForGroups(groups []string) Attributes {
	for _, g := range c.Groups {
		if slices.Contains(groups, g.Name) {
			return Attributes{cmp.Or(g.Attributes.Class, c.Attributes.Class), cmp.Or(g.Attributes.FilterID, c.Attributes.FilterID)}
		}
	}
	return c.Attributes
}

// IsPasswordUnchecked reports whether a code gets a person in although nobody is known to check their password.
func (c Client) IsPasswordUnchecked(hasDirectory bool) bool {
	return !c.ChecksPassword && slices.ContainsFunc(c.Accepts, func(f Form) bool { return f == Code || f != AppPassword && !hasDirectory })
}

// RequirePasswordCheck refuses a gateway that sends a password which nothing is known to check. One that accepts Code
// sends none, and that form is for gateways that check it themselves.
func (c Client) RequirePasswordCheck(hasDirectory bool) error {
	if !c.IsPasswordUnchecked(hasDirectory) || slices.Contains(c.Accepts, Code) {
		return nil
	}

	return fmt.Errorf("accepts: nothing checks the password at %q, so a code alone would get users in. "+
		"Add the table [ldap]. Or, if the gateway rejects a wrong password itself, add this line to its table: "+
		"gateway_checks_password = true", c.Service)
}

// Form is what people type as their password. The cluster doesn't know the passwords of accounts: with PasswordAndCode and
// Challenge, the directory or the gateway has to check them.
type Form string

// The forms.
const (
	Code            Form = "code"              // 6 to 8 digits, or a backup code; spaces and hyphens don't matter
	PasswordAndCode Form = "password_and_code" // the password with a code at its end, or with a comma and a code
	Challenge       Form = "challenge"         // the password; the person is asked for the code next
	AppPassword     Form = "app_password"      // 16 letters
)

var knownForms = []Form{Code, PasswordAndCode, Challenge, AppPassword}

// checkForms refuses forms that can be confused. Only an app password looks like no code and has no code at its end.
func checkForms(forms []Form) error {
	others := 0
	for i, f := range forms {
		if !slices.Contains(knownForms, f) || slices.Contains(forms[:i], f) {
			return errors.New("accepts: each must be code, password_and_code, challenge or app_password, " +
				"and be listed only once")
		}
		if f != AppPassword {
			others++
		}
	}
	switch {
	case len(forms) == 0:
		return errors.New("accepts: is needed")
	case others > 1 || len(forms) > 1 && slices.Contains(forms, Challenge):
		return errors.New("accepts: the listed forms can't be told apart in one password field; " +
			"the only combinations are app_password with code, or with password_and_code")
	}
	return nil
}

// Validate reports everything that is wrong. It never quotes the secret.
func (c Client) Validate() error {
	var errs []error
	switch {
	case !c.Network.IsValid():
		errs = append(errs, errors.New("network: is needed"))
	case c.Network != c.Network.Masked():
		errs = append(errs, fmt.Errorf("network: %v has host bits set; did you mean %v?", c.Network, c.Network.Masked()))
	case c.Network.Addr().Is4In6():
		errs = append(errs, fmt.Errorf("network: write %v as an IPv4 network", c.Network))
	}
	if len(c.Secret.Reveal()) < MinSecret {
		errs = append(errs, fmt.Errorf("secret: is shorter than %d bytes", MinSecret))
	}
	if c.Service == "" {
		errs = append(errs, errors.New("service: is needed"))
	}
	errs = append(errs, c.ValidateInput(), c.CheckDomains())
	if !c.Attributes.isWithinSizeLimit() || slices.ContainsFunc(c.Groups, func(g Group) bool { return !g.Attributes.isWithinSizeLimit() }) {
		errs = append(errs, fmt.Errorf("class, filter_id: each must have %d bytes at most", maxAttribute))
	}
	errs = append(errs, c.validateGroupList(), c.Encoding.validate())
	return errors.Join(errs...)
}

// ValidateInput is Validate for only Accepts and CodeDigits, which say what people type.
func (c Client) ValidateInput() error {
	errs := []error{checkForms(c.Accepts)}
	if c.CodeDigits != 0 && (c.CodeDigits < otp.MinDigits || c.CodeDigits > otp.MaxDigits) {
		errs = append(errs, fmt.Errorf("code_digits: must be 6, 7 or 8, not %d", c.CodeDigits))
	}
	return errors.Join(errs...)
}

type clients []Client

func (l clients) validate() error {
	if len(l) == 0 {
		return errors.New("clients: at least one is needed")
	}
	var errs []error
	seen := make(map[netip.Prefix]bool)
	for i, c := range l {
		if err := c.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("client %d: %w", i+1, err))
		} else if seen[c.Network] {
			errs = append(errs, fmt.Errorf("client %d: network: %v is also used by another client", i+1, c.Network))
		}
		seen[c.Network] = true
	}
	return errors.Join(errs...)
}

// findByAddress returns the client with the narrowest network that has the address.
func (l clients) findByAddress(source netip.Addr) (found Client, ok bool) {
	source = source.Unmap().WithZone("")
	for _, c := range l {
		if c.Network.Contains(source) && (!ok || c.Network.Bits() > found.Network.Bits()) {
			found, ok = c, true
		}
	}
	return found, ok
}

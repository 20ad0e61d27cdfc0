package connect

import (
	"context"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/directory"
)

// ldapForRadius is a radius.DomainDirectory.
type ldapForRadius struct {
	*directory.Directory
	cluster      *client.Client
	stripDomains []string
}

// radiusAdvice tells the user what to do after a rejection.
// It covers only rejections that follow a correct password, so it reveals nothing to a stranger.
var radiusAdvice = map[directory.Refusal]string{
	directory.ErrPasswordExpired:    "Your password has expired. Change it, and then connect again.",
	directory.ErrPasswordMustChange: "You have to choose a new password first. Change it, and then connect again.",
}

func (d ldapForRadius) WithStripDomains(domains []string) radius.Directory {
	d.stripDomains = domains
	return d
}

func (d ldapForRadius) Find(ctx context.Context, name string) (radius.Person, error) {
	person, err := d.Directory.Find(ctx, name, d.stripDomains...)
	return d.findRadiusPerson(ctx, person, err)
}

func (d ldapForRadius) Authenticate(ctx context.Context, name string, password wire.Secret) (radius.Person, error) {
	person, err := d.Directory.Authenticate(ctx, name, password, d.stripDomains...)
	return d.findRadiusPerson(ctx, person, err)
}

// findRadiusPerson adds the account to an answer of the directory.
func (d ldapForRadius) findRadiusPerson(ctx context.Context, p directory.Person, err error) (radius.Person, error) {
	d.ReportIfDisabled(ctx, d.cluster, p, err)

	var account string
	if err == nil {
		account, err = p.FindAccountAndReport(ctx, d.cluster)
	}
	if refusal := directory.RefusalOf(err); refusal != "" {
		return radius.Person{
			Login: p.Login, Refused: string(refusal), Advice: radiusAdvice[refusal],
			IsPasswordWrong: refusal == directory.ErrWrongPassword,
		}, nil
	}
	return radius.Person{
		Account: account, Login: p.Login, Exact: len(p.OtherSpellings) > 0 || account != p.Account,
		Entry: p,
	}, err
}

// canSignInWithLookup reports whether a gateway has sign-ins for which the directory checks no password.
func canSignInWithLookup(gateway radius.Client) bool {
	return gateway.ChecksPassword ||
		slices.Contains(gateway.Accepts, radius.Code) || slices.Contains(gateway.Accepts, radius.AppPassword)
}

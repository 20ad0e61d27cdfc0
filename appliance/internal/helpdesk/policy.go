package helpdesk

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// tenantPolicy is what the cluster tells a help desk of its tenant's policy.
type tenantPolicy struct {
	HasRules bool
	Passkeys wire.PasskeyPolicy // zero: the tenant has none
	Officers *wire.Officers     // nil: the tenant isn't managed
}

func (c Config) fetchPolicy(ctx context.Context) (policy tenantPolicy, _ error) {
	answer, err := c.Keys.Helpdesk.GetEligibility(ctx, wire.EligibilityQuery{Platform: wire.PlatformWeb})
	if err != nil {
		return policy, err
	}
	policy.HasRules = answer.Access != nil
	if policy.Officers = answer.Officers; answer.Passkeys != nil {
		policy.Passkeys = *answer.Passkeys
	}
	return policy, nil
}

// findOfficer returns the officer whose own account this is.
func (p tenantPolicy) findOfficer(account string) (wire.Officer, bool) {
	if p.Officers != nil {
		if i := slices.IndexFunc(p.Officers.List, func(o wire.Officer) bool { return o.Account == account }); i >= 0 {
			return p.Officers.List[i], true
		}
	}
	return wire.Officer{}, false
}

// Origin writes the URL of a site as browsers do.
func Origin(site string) string {
	origin := strings.TrimSuffix(strings.ToLower(site), "/")
	if strings.HasPrefix(origin, "https:") {
		return strings.TrimSuffix(origin, ":443")
	}
	return strings.TrimSuffix(origin, ":80")
}

// checkSignInsAt says why nobody can sign in at a desk with this origin.
func (p tenantPolicy) checkSignInsAt(origin string) error {
	u, _ := url.Parse(origin) // the configuration was checked
	switch keys := p.Passkeys; {
	case keys.RPID == "":
		return fmt.Errorf("the tenant has no passkeys: set passkey_rp_id in its policy, and officer_origins = [%q]", origin)
	case u.Hostname() != keys.RPID && !strings.HasSuffix(u.Hostname(), "."+keys.RPID):
		return fmt.Errorf("browsers use the tenant's passkeys only under %s (passkey_rp_id): "+
			"set url to a host name in that domain", keys.RPID)
	case !slices.Contains(keys.OfficerOrigins, origin) && !slices.Contains(keys.Origins, origin):
		return fmt.Errorf("passkeys don't work at this address: add %q to officer_origins in the tenant's policy", origin)
	}
	return nil
}

// listWarnings says what keeps officers from signing at a desk where staff can sign in, or makes that unsafe.
func (p tenantPolicy) listWarnings(deskOrigin, portalOrigin string) (warnings []error) {
	if slices.Contains(p.Passkeys.OfficerOrigins, portalOrigin) {
		warnings = append(warnings, fmt.Errorf("the public portal could pass a proposal off as a sign-in, "+
			"and so trick an officer into signing it: move %q from officer_origins to passkey_origins", portalOrigin))
	}
	if p.Officers == nil {
		return append(warnings, errors.New("the desk can only read and suspend: officers need managed = true in the tenant's policy"))
	}
	if !slices.Contains(p.Passkeys.OfficerOrigins, deskOrigin) {
		warnings = append(warnings, fmt.Errorf("officers can't sign here: move %q from passkey_origins to officer_origins", deskOrigin))
	}
	signers := 0
	for _, o := range p.Officers.List {
		if len(o.Passkeys) > 0 {
			signers++
		}
	}
	if signers < p.Officers.Approvals {
		warnings = append(warnings, fmt.Errorf("%d officers must sign, and %d have a working passkey listed in the "+
			"policy: `strongroom account officer` prints an entry for officers", p.Officers.Approvals, signers))
	}
	return warnings
}

// CheckPolicy returns an error if nobody can sign in under the tenant's policy, and otherwise what else is wrong with it.
func (c Config) CheckPolicy(ctx context.Context) (warnings []error, _ error) {
	policy, err := c.fetchPolicy(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the tenant's policy: %w", err)
	}
	ofVerifier, err := c.Keys.Verifier.GetEligibility(ctx, wire.EligibilityQuery{Platform: wire.PlatformWeb})
	if err != nil {
		return nil, fmt.Errorf("reading the tenant's policy: %w", err)
	}
	if err := policy.checkSignInsAt(Origin(c.URL)); err != nil {
		return nil, err
	}
	if keys := ofVerifier.Passkeys; keys == nil || !slices.Equal(keys.OfficerOrigins, policy.Passkeys.OfficerOrigins) {
		return nil, errors.New("verifier_credentials: must belong to the same tenant as credentials")
	}
	warnings = policy.listWarnings(Origin(c.URL), Origin(c.Portal.URL))
	if policy.Officers != nil {
		for _, o := range policy.Officers.List {
			if err := c.checkOfficerGetsIn(ctx, o); err != nil {
				warnings = append(warnings, fmt.Errorf("the officer %s can't sign in at the desk: %w", o.Name, err))
			}
		}
	}
	return warnings, nil
}

// checkOfficerGetsIn is nil for an officer without a passkey, who signs on the command line.
func (c Config) checkOfficerGetsIn(ctx context.Context, o wire.Officer) error {
	if len(o.Passkeys) == 0 {
		return nil
	}
	if c.Directory == nil {
		if _, isListed := c.findStaffAccount(o.Account); !isListed {
			return fmt.Errorf("they aren't listed as staff; add %q to staff_accounts", o.Account)
		}
		return nil
	}
	person, err := c.findOwner(ctx, o.Account)
	if err == nil && !c.isStaff(person) {
		return errors.New("they aren't in the staff's group; add them to staff_group")
	}
	return err
}

// findOwner asks the directory for the person of an account.
func (c Config) findOwner(ctx context.Context, account string) (directory.Person, error) {
	a, err := c.Keys.Verifier.GetAccount(ctx, account)
	if err != nil {
		return directory.Person{}, err
	}
	return c.Directory.FindOwner(ctx, a)
}

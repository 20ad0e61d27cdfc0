package portal

import (
	"context"
	"errors"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// describePerson returns those of the named claims that a person has a value for.
func (p *tokenEndpoints) describePerson(
	ctx context.Context, c *oidc.Client, person directory.Person, names []string,
) (map[string]any, *oidc.Error) {
	profile := oidc.Profile{Person: person}

	var err error
	if slices.Contains(names, "groups") {
		profile.GroupNames, err = p.nameGroups(ctx, c, person)
	}
	if err == nil && slices.Contains(names, "email_verified") {
		profile.IsAddressVerified, err = p.areAddressesVerified(ctx)
	}
	if err != nil {
		p.Log.Error("finding a user's claims", "error", err)
		return nil, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"}
	}
	return profile.SelectClaims(names), nil
}

// nameGroups returns the claim groups, and logs the names that it has to leave out.
func (p *tokenEndpoints) nameGroups(ctx context.Context, c *oidc.Client, person directory.Person) ([]string, error) {
	wanted := c.ListGroupNames(person)
	if len(wanted) == 0 {
		return []string{}, nil
	}

	namesakes, err := p.people.Directory.FindGroupsNamed(ctx, wanted)
	if errors.Is(err, directory.ErrGroupsHidden) {
		return p.nameUncomparedGroups(ctx, c, person)
	}
	if err != nil {
		return nil, err
	}

	claim, ambiguous := c.NameGroups(person, namesakes)
	if len(ambiguous) > 0 {
		p.Log.Warn("several groups have these names, so the claim groups leaves them out. "+
			"Set the client's groups_under to the container of the right ones",
			"client", c.ID, "account", person.Login, "names", ambiguous)
	}
	return claim, nil
}

// nameUncomparedGroups is nameGroups if the directory hides which groups share a name. Then the client's settings must
// say which groups count. An older tenant keeps all of them, because its administrators may depend on that.
func (p *tokenEndpoints) nameUncomparedGroups(ctx context.Context, c *oidc.Client, person directory.Person) ([]string, error) {
	tenant, err := p.Cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"})
	if err != nil {
		return nil, err
	}

	if c.GroupsUnder == "" {
		p.Log.Warn("bind_dn can't search for groups, so a group's name could be forged. Set the client's groups_under", "client", c.ID)
	}
	if c.GroupsUnder == "" && tenant.IsNewTenant {
		person.GroupDNs = c.KeepAllowedGroups(person.GroupDNs)
	}
	claim, _ := c.NameGroups(person, nil)
	return claim, nil
}

// areAddressesVerified returns the claim email_verified. It is false unless the settings vouch for the directory's
// addresses. A tenant from before that default keeps true, because its applications may reject false.
func (p *tokenEndpoints) areAddressesVerified(ctx context.Context) (bool, error) {
	if isUnverified := p.OIDC.UnverifiedEmail; isUnverified != nil {
		return !*isUnverified, nil
	}

	tenant, err := p.Cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"})
	if err != nil {
		return false, err
	}
	return !tenant.IsNewTenant, nil
}

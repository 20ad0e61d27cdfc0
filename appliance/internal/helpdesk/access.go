package helpdesk

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// accessPage shows what `strongroom connect explain` prints. The desk doesn't know a connector's own settings, such as allowed_groups.
type accessPage struct {
	subject
	Applications []string // to choose from
	Address      string
	Explanation  *access.Explanation
}

func (d *Desk) showAccess(v visit) error {
	query := v.r.URL.Query()
	s, err := d.findSubjectByAccount(v.context(), query.Get("account"))
	if err != nil {
		return err
	}
	gate := &access.Gate{Cluster: d.Keys.Verifier, Directory: d.Directory}
	list, err := gate.FetchRules(v.context())
	if err != nil {
		return err
	}
	page := accessPage{subject: s, Applications: listNamedApplications(list), Address: strings.TrimSpace(query.Get("address"))}
	name := cmp.Or(strings.TrimSpace(query.Get("application")), page.Applications[0])
	address, err := netip.ParseAddr(page.Address)
	if err != nil && page.Address != "" || len(name) > wire.MaxAccountName {
		return badRequest("The address must be empty, or such as 203.0.113.7. The application can have 128 bytes. Go back, and correct that.")
	}
	request := access.Request{
		Application: access.Application{Name: name, Methods: append(access.WebMethods, wire.MethodAppPassword), CanWaive: true},
		Person:      *cmp.Or(s.Person, &directory.Person{}), Address: address,
	}
	request.Person.Barred = cmp.Or(request.Person.Barred, s.Refusal)

	policy, err := gate.FetchPolicy(v.context())
	if err != nil {
		return err
	}
	if page.Explanation, err = gate.Explain(v.context(), list, policy, request, s.Account.Account); err != nil {
		return err
	}
	return d.renderPage(v, view{Page: "access", Title: "Access rules", Data: page})
}

// listNamedApplications is never empty.
func listNamedApplications(list *wire.AccessRules) []string {
	names := append([]string{wire.MyAccount}, list.EnrolApplications...)
	for _, rule := range list.Rules {
		names = append(names, rule.Applications...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func diagnoseWaiver(a *wire.Account) []finding {
	if a.Waiver == nil {
		return nil
	}
	return []finding{{
		Text:   "Until " + formatTime(a.Waiver.Until) + ", some applications let them in with their password alone, unless a rule demands more.",
		Advice: "Have them enrol before then.",
	}}
}

// HasRules reports whether the tenant has access rules or a waiver.
func (c caseFile) HasRules() bool { return c.policy.HasRules }

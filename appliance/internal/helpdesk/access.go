package helpdesk

import (
	"cmp"
	"net/netip"
	"net/url"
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
	// IsUnnamed is true if the answer depends on the application, and no rule has the name that was typed.
	IsUnnamed bool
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
	typed := cmp.Or(strings.TrimSpace(query.Get("application")), page.Applications[0])
	name := findApplicationID(list, typed, query.Get("rule"))
	page.IsUnnamed = len(page.Applications) > 1 && !slices.Contains(page.Applications, name)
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

// findApplicationID returns the id by which rules know an application. Sign-ins are listed under the name that users
// see, which can differ. refusedBy is the rule that has refused a sign-in there, or is empty.
func findApplicationID(list *wire.AccessRules, name, refusedBy string) string {
	ids := listNamedApplications(list)
	if slices.Contains(ids, name) {
		return name
	}
	for _, id := range ids {
		if strings.EqualFold(strings.ReplaceAll(id, "-", " "), strings.ReplaceAll(name, "-", " ")) {
			return id
		}
	}

	for _, rule := range list.Rules {
		if rule.Name == refusedBy && len(rule.Applications) == 1 {
			return rule.Applications[0]
		}
	}
	return name
}

// PathOfAccess is that of the access page. If a rule has refused the user's last attempt, it is for that application.
func (p personPage) PathOfAccess() string {
	query := url.Values{"account": {p.Account.Account}}
	if last, _ := p.History.findLastAttempt(); last.Rule != "" {
		query.Set("application", last.Application)
		query.Set("rule", last.Rule)
	}
	return "/access?" + query.Encode()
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

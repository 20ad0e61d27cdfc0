package connect

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// accessForRadius is a radius.Access.
type accessForRadius struct {
	gate         *access.Gate
	applications map[netip.Prefix]access.Application // by the gateway's network
	help         string
}

const maxRadiusHelp = radius.MaxHelp

func (a accessForRadius) RulesVersion() string { return a.gate.KnownRules().Version }

func (a accessForRadius) ReloadRules(ctx context.Context) error {
	_, err := a.gate.FetchRules(ctx)
	return err
}

func (a accessForRadius) newRequest(from radius.Client, person radius.Person) access.Request {
	entry, _ := person.Entry.(directory.Person) // there is none without [ldap]
	return access.Request{Application: a.applications[from.Network], Person: entry}
}

func (a accessForRadius) Admit(ctx context.Context, from radius.Client, person radius.Person, address netip.Addr) (radius.Admission, error) {
	request := a.newRequest(from, person)
	request.Address = address
	request.Application.CheckGroupList = nil // the server refuses such a list when it encodes it
	if from.GroupList != nil {
		if err := a.gate.Directory.CompleteGroups(ctx, &request.Person); err != nil {
			return radius.Admission{}, err
		}
	}

	d, err := a.gate.Decide(ctx, a.gate.KnownRules(), request)
	if err != nil {
		return radius.Admission{}, err
	}
	person.Refused, person.Groups = d.Reason, []string{d.AttributeGroup}
	if advice := describeRefusal(d, request.Application); advice != "" {
		person.Advice = advice + " Ask " + a.help + "."
	}
	if from.GroupList != nil {
		formerNames := listFormerGroupNames(a.gate.Directory, request)
		person.Memberships = membershipsOfGroups(append(listGroupsToSend(request), formerNames...))
	}
	return radius.Admission{
		Person: person, Version: d.List.Version, Rules: d.ListRuleNames(), ReasonToLog: d.ReasonToLog(),
		IsDenied: d.Cause == access.DeniedByRule, NeedsFactor: d.FindRuleAgainst(wire.Waived) != "",
	}, nil
}

// listGroupsToSend returns the user's groups for an Access-Accept: those that grant rights, and those that are known to
// restrict.
func listGroupsToSend(r access.Request) []string {
	groups := slices.Clone(r.Person.GroupDNs)
	for _, setting := range r.Application.RequiredGroups {
		if m := r.Person.Memberships[setting.Group]; m.Standing == directory.RestrictedOnly {
			groups = append(groups, m.DN)
		}
	}
	return groups
}

var radiusMethodWords = map[string]string{
	wire.MethodOTP: "an app's code", wire.MethodPhone: "a text message", wire.MethodBackupCode: "a backup code", wire.MethodAppPassword: "an app password",
}

// describeRefusal is what a person reads if they are refused now, or later for their method.
func describeRefusal(d access.Decision, application access.Application) string {
	var allowed []string
	for _, method := range d.KeepAllowed(application.Methods) {
		allowed = append(allowed, radiusMethodWords[method])
	}
	switch rule := d.FindRuleAgainst(wire.Waived); {
	case d.Cause == access.NotAllowed:
		return "You are in no group that may use this service."
	case d.Cause == access.DeniedByRule:
		return fmt.Sprintf("The rule %q doesn't allow this sign-in.", d.Rule)
	case d.Cause == access.BrokenGroup:
		return "A group that decides about this service is missing or set up wrongly."
	case rule == "":
		return ""
	case len(allowed) == 0:
		return fmt.Sprintf("The rule %q allows no second factor that works here.", rule)
	default:
		return fmt.Sprintf("The rule %q needs %s. A newly added one may have to wait three days.",
			rule, strings.Join(allowed, " or "))
	}
}

func (a accessForRadius) HasWaiver(from radius.Client) bool {
	return access.HasWaiver(a.gate.KnownRules(), a.applications[from.Network])
}

func (a accessForRadius) FindWaiver(ctx context.Context, from radius.Client, person radius.Person) (*radius.Waiver, error) {
	request := a.newRequest(from, person)
	waiver, err := a.gate.FindWaiver(ctx, a.gate.KnownRules(), request, person.Account)
	if waiver == nil {
		return nil, err
	}
	reminder := fmt.Sprintf("Set up your second factor. Days left: %d. Use your invitation, or ask %s.", access.CountDaysLeft(waiver), a.help)
	return &radius.Waiver{PersonID: request.Person.ID, Reminder: reminder}, nil
}

// newApplication describes the gateway that newClient has made of the same settings.
func (s radiusClientSettings) newApplication(report config.Report, c radius.Client, hasDirectory bool) access.Application {
	a := DescribeGateway(c, hasDirectory)
	a.IgnoresAddress, a.AllowedGroups = !s.SendsAddress, readAllowedGroups(report, s.AllowedGroups)
	if len(a.AllowedGroups) > 0 && !hasDirectory {
		report.Addf("allowed_groups: needs the table [ldap]")
	}
	for i, group := range c.Groups {
		a.AttributeGroups = append(a.AttributeGroups, access.AttributeGroup{Group: group.Name, Restricts: s.Groups[i].Restricts})
	}
	if c.GroupList != nil {
		a.RequiredGroups = s.SendGroups.listRequiredGroups(report.Table("send_groups"), c)
		a.CheckGroupList = func(r access.Request) error {
			return c.GroupList.CheckMemberships(membershipsOfGroups(listGroupsToSend(r)))
		}
	}
	return a
}

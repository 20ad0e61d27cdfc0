package access

import (
	"context"
	"net/netip"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// DescribeService describes the application behind PAM, privacyIDEA or LemonLDAP.
func DescribeService(name string, knowsAddress bool) Application {
	return Application{
		Name: name, Methods: CodeMethods, IgnoresAddress: !knowsAddress, CanBeExempt: true,
		PasswordChecker: CheckedByApplication,
	}
}

// ParseAddress reads the address that another program gives for a person. A host name and loopback count as unknown.
func ParseAddress(text string) netip.Addr {
	address, _ := netip.ParseAddr(text)
	if address.IsLoopback() {
		return netip.Addr{}
	}
	return address
}

// Admit is Decide for PAM, privacyIDEA and LemonLDAP. It returns the context with which the cluster enforces the
// decision, and has the cluster log a refusal. Rules that allow no code count as a denial.
func (g *Gate) Admit(
	ctx context.Context, list *wire.AccessRules, r Request, account string,
) (context.Context, Refusal, error) {
	d, err := g.Decide(ctx, list, r)
	if err != nil {
		return ctx, Refusal{}, err
	}

	reason := d.ReasonToLog()
	if methods := r.Application.Methods; d.Cause == NotRefused && len(d.KeepAllowed(methods)) == 0 {
		rule := d.FindRuleAgainst(methods[0])
		d.Refusal = Refusal{Cause: DeniedByRule, Rule: rule, Reason: "the rule " + rule + " allows no code"}
		reason = wire.RefusalNoMethod
	}

	if list.BindsCaller || len(d.ListRuleNames()) > 0 {
		ctx = d.AddTo(ctx)
	}

	who := client.Prompt{Account: account, Service: r.Application.Name, Address: r.Address.String()}
	switch {
	case r.IsRefusalLogged:
	case reason != "":
		g.Cluster.LogRefusal(ctx, who, reason)
	case d.Cause == DeniedByRule:
		_, _ = g.Cluster.AskForCode(ctx, who) // which it refuses
	}
	return ctx, d.Refusal, nil
}

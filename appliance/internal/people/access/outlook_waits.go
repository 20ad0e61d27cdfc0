package access

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// Wait is an application that refuses a user's newest factor for a while.
type Wait struct {
	Application string // empty: those that no rule names
	Until       time.Time
	IsCertain   bool // otherwise, it depends on their address, or on groups that are unknown
}

// newCredentialWait is for how long the cluster makes a new credential wait.
const newCredentialWait = 3 * 24 * time.Hour

// ForecastDeviceWaits lists the waits of a trusted device that the user is about to add. provers has the ids of the
// credentials with which they may have signed in.
func (g *Gate) ForecastDeviceWaits(ctx context.Context, gateways []Gateway, account string, provers []string) []Wait {
	f := g.readOutlookFacts(ctx, gateways, account)

	inherited := &wire.Inheritance{}
	inherit := func(until time.Time, methods ...string) {
		inherited.Methods = append(inherited.Methods, methods...)
		if until.After(inherited.WaitsUntil) {
			inherited.WaitsUntil = until
		}
	}
	for _, k := range f.account.Credentials {
		if !slices.Contains(provers, k.ID) {
			continue
		}
		if method := methodOfKind[k.Kind]; method == wire.MethodPhone || method == wire.MethodBackupCode {
			inherit(f.now.Add(newCredentialWait), method)
		}
		if IsWaiting(k) {
			inherit(k.Inherited.WaitsUntil, k.Inherited.Methods...)
		}
	}
	return f.listWaits(wire.Credential{Kind: wire.KindDevice, Inherited: inherited})
}

// findNewestFactor returns the app, device, phone or passkey that was added last; the zero value if there is none.
func (f outlookFacts) findNewestFactor() (newest wire.Credential) {
	everydayMethods := []string{wire.MethodOTP, wire.MethodPhone, wire.MethodPasskey}
	for _, k := range f.account.Credentials {
		isForEveryDay := slices.Contains(everydayMethods, methodOfKind[k.Kind])
		if isForEveryDay && credential.WorksOrAwaitsFirstCodeAt(k, time.Now()) && !k.AddedAt.Before(newest.AddedAt) {
			newest = k
		}
	}
	return newest
}

// listWaits lists the applications that accept a credential only after its wait.
func (f outlookFacts) listWaits(k wire.Credential) (waits []Wait) {
	var applications []Application
	for _, gateway := range f.gateways {
		applications = append(applications, gateway.Application)
	}
	for _, name := range listApplicationNames(f.list) {
		if !f.isGateway(name) {
			applications = append(applications, Application{Name: name, Methods: WebMethods})
		}
	}

	for _, a := range applications {
		c := f.describeCase(a)
		if !slices.Contains(c.ListOpenMethods(), methodOfKind[k.Kind]) {
			continue
		}

		wait := Wait{Application: a.Name, IsCertain: !c.findWait(k).until.IsZero()}
		c.Decision = decide(f.list, facts{application: a, standings: f.standings}) // with the rules that may apply
		if wait.Until = c.findWait(k).until; !wait.Until.IsZero() && !slices.Contains(waits, wait) {
			waits = append(waits, wait)
		}
	}
	return waits
}

//go:build e2e || race

package models

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// siteTheft is a site's user, and a thief who has their session or the site's key.
type siteTheft struct {
	siteUser
	suspendedID string // of the app on a stolen phone

	permit    wire.Secret // of the stolen session; zero for the thief of the key
	listedIDs []string    // of the owner's sign-ins
}

var siteThefts = []struct {
	name  string
	steal func(*siteTheft)
}{
	{"an old session", func(x *siteTheft) {
		x.enrolTwoApps()
		x.permit, _ = x.stepUp()
		x.Clock.Advance(site.SignInLife)
	}},
	{"a new session of a remembered browser", func(x *siteTheft) {
		x.enrolTwoApps()
		x.permit = x.signInWithoutCode(x.signInWithCode(x.app.NextCode()).Remembered)
	}},
	{"an old session of the password alone", func(x *siteTheft) {
		_, err := x.Frontend.PutAccount(x.T.Context(), x.name, wire.NewAccount{})
		rig.Check(x.T, err)
		x.permit = x.signInWithoutCode(wire.Secret{})
		x.Clock.Advance(site.SignInLife)
	}},
	{"the front-end's key", (*siteTheft).enrolTwoApps},
}

// siteRequest sends one request about the user's account.
type siteRequest func(*siteTheft, context.Context) (*wire.Answer, error)

func addsCredential(credential wire.NewCredential) siteRequest {
	return func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.AddCredential(ctx, x.name, credential)
	}
}

var siteAdditions = map[string]siteRequest{
	"add an app":          addsCredential(wire.NewCredential{Authenticator: &wire.Authenticator{}}),
	"add an app password": addsCredential(wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}),
	"make backup codes":   addsCredential(wire.NewCredential{BackupCodes: true}),
}

// siteTakeovers need an account with factors.
var siteTakeovers = map[string]siteRequest{
	"remove the owner's app": func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.RemoveCredential(ctx, x.name, x.appID, wire.Removal{})
	},
	"resume the stolen app": func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.PutSuspension(ctx, x.name, wire.AccountSuspension{Credential: x.suspendedID})
	},
	"shut the owner out": func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.ChangePassword(ctx, x.name, wire.PasswordChange{Security: true})
	},
	"turn two-factor off": func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.TurnOffTwoFactor(ctx, x.name)
	},
	"delete the account": func(x *siteTheft, ctx context.Context) (*wire.Answer, error) {
		return x.Frontend.DeleteAccount(ctx, x.name)
	},
}

// The thief tries each change three times, in an order that the seed decides, while the owner goes on signing in. The
// second round begins a removal's wait after the first. Then the owner's new password must end the stolen session.
func TestThiefOfASitesSessionOrKeyChangesNothing(t *testing.T) {
	for _, seed := range site.ListSeeds(t, long.Times(1, 8)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			s, random := startOwnSite(t), rand.New(rand.NewPCG(seed, 0))

			for i, theft := range siteThefts {
				t.Log(theft.name)
				x := &siteTheft{siteUser: siteUser{Site: s, name: fmt.Sprint("owner", i)}}
				theft.steal(x)

				for _, pause := range []time.Duration{site.ErasureWait, time.Minute, 0} {
					x.tryEveryChange(random)
					x.Clock.Advance(pause)
				}
				x.expectNewPasswordEndsSession()
			}
		})
	}
}

func (x *siteTheft) enrolTwoApps() {
	_, x.suspendedID, _ = x.addApp(x.enrol())
	x.SuspendCredential(x.name, x.suspendedID)
}

func (x *siteTheft) tryEveryChange(random *rand.Rand) {
	requests := maps.Clone(siteAdditions)
	if x.app != nil {
		maps.Copy(requests, siteTakeovers)
		_, listedID := x.stepUp()
		x.listedIDs = append(x.listedIDs, listedID)
	}

	names := slices.Sorted(maps.Keys(requests))
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		for _, ctx := range x.listStepUps() {
			if got := rig.Problem(requests[name](x, ctx)); got != "step-up" && got != "password-needed" {
				x.T.Errorf("the thief's try to %s gets the problem %q", name, got)
			}
		}
	}
}

// listStepUps returns a context for each step-up that the thief can send.
func (x *siteTheft) listStepUps() []context.Context {
	if !x.permit.IsZero() {
		return []context.Context{x.withPermit(x.permit)}
	}

	ctx, newest := x.T.Context(), x.listedIDs[len(x.listedIDs)-1]
	othersPermit := (&siteUser{Site: x.Site, name: "thief"}).signInWithoutCode(wire.Secret{})
	return []context.Context{
		ctx, client.WithStepUp(ctx, "made-up"), client.WithStepUp(ctx, newest), client.WithStepUp(ctx, x.appID),
		client.WithStepUp(ctx, newest+"."+strings.Repeat("0", 32)), x.withPermit(othersPermit),
	}
}

func (x *siteTheft) expectNewPasswordEndsSession() {
	check := func(permit wire.Secret) string {
		return rig.Problem(x.Frontend.CheckPermit(x.T.Context(), x.name, wire.PermitCheck{Permit: permit}))
	}
	if x.permit.IsZero() {
		return
	}
	if got := check(x.permit); got != "" {
		x.T.Fatalf("the stolen session has the problem %q, so its refusals prove nothing", got)
	}

	var own wire.Secret
	if x.app == nil {
		own = x.signInWithoutCode(wire.Secret{})
	} else {
		own, _ = x.stepUp()
	}
	next := x.RequireDone(x.Frontend.ChangePassword(x.withPermit(own), x.name, wire.PasswordChange{})).Permit

	if stolen, owners := check(x.permit), check(next); stolen != "permit-ended" || owners != "" {
		x.T.Errorf("after a new password, the stolen session has the problem %q, and the owner's %q", stolen, owners)
	}
}

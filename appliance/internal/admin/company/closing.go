package company

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/term"
)

const pauseFlag = "--allow-pause"

// closing is what apply does to a connector before it proposes anything.
type closing struct {
	*instance
	interim     interim
	keepsConfig bool
}

func (r *run) comparePolicies() policyChange {
	return policyChange{old: r.has.tenant.Policy, next: r.want.policy}
}

// planClosings finds what the portals and the RADIUS servers must give up before the policy changes.
func (a *Apply) planClosings(result *Result) {
	change := a.run.comparePolicies()
	if !change.mayOpenAnything() {
		return
	}

	for _, in := range a.changed.listEntrances() {
		if in.state.Config == "" || in.state.isPaused() {
			continue
		}
		present, err := in.readComparableSettings()
		if err != nil { // nobody knows what it runs with
			step := interim{stops: true, paused: in.listApplications()}
			a.addClosing(closing{instance: in, interim: step, keepsConfig: true}, result)
			continue
		}

		step := in.chooseInterim(present, withShortPaths(in.settings, in.state.Folder), change)
		isSame := len(describeDifferences(present, step.settings)) == 0
		if !isSame || step.stops || in.state.MayRunFormerConfig {
			a.addClosing(closing{instance: in, interim: step, keepsConfig: isSame}, result)
		}
	}
}

func (a *Apply) addClosing(c closing, result *Result) {
	a.closings = append(a.closings, c)

	action := "restart with only what both the present and the new settings allow"
	if c.interim.stops {
		action = "stop the service"
	}
	if c.interim.removed != nil {
		action = "remove " + strings.Join(c.interim.removed, ", ") + ", and " + action
	}
	result.addChange("%s: first %s", c, action)

	if c.interim.paused != nil {
		result.addChange("%s: PAUSE %s until the apply after the approval, "+
			"because its present settings must not be used with the new policy. To avoid that, "+
			"apply the stricter change alone first",
			c, strings.Join(c.interim.paused, ", "))
		if !a.AllowPause {
			result.needFlag(pauseFlag)
		}
	}
}

// planDepartures shows what the synchronisation will do with other people. If the file also opens something, those who
// lose their accounts must not get in there meanwhile. So the synchronisation stops, and apply suspends them first.
func (a *Apply) planDepartures(ctx context.Context, p *plan, result *Result) error {
	r, syncs := a.run, a.changed.of(syncPart)
	opens := r.comparePolicies().mayOpenAnything() ||
		slices.ContainsFunc(a.changed.listEntrances(), (*instance).mayOpen)
	if !slices.ContainsFunc(syncs, (*instance).selectsOtherPeople) {
		if opens {
			a.guardUnconfirmedDepartures(ctx, result)
		}
		return nil
	}

	i := slices.IndexFunc(syncs, r.hasServedKey)
	if i < 0 || syncs[i].lacksPassword() {
		r.Say("not checked: whom the synchronisation will suspend, because it lacks its admission or a password")
		a.mayOpenAccounts = true
		if opens {
			r.warnOfUncheckedLeavers(result, "the synchronisation lacks its admission or a password")
		}
		return nil
	}

	answer, err := r.send(ctx, syncs[i], request{Step: stepLookUp, LookUp: lookUp{PlansAccounts: true}})
	if err != nil {
		return err
	}
	accounts := answer.Found.Accounts
	a.mayOpenAccounts = len(accounts.Opened) > 0
	result.Access = append(result.Access, accounts.describeChanges()...)

	switch {
	case accounts.IsMassDeparture && opens:
		return term.WithExit(term.ExitRefused, fmt.Errorf("%s would be suspended, which somebody has to confirm, "+
			"and the file may also give them new access. Apply the change of the synchronisation alone first, "+
			"confirm the departures as it tells you, and then apply the rest",
			describePeople(accounts.Suspended)))
	case accounts.IsMassDeparture:
		confirm := r.confirmCommand(syncs[i], accounts)
		r.Say("warning: so many people leave the group that the synchronisation won't suspend them until you run: %s", confirm)
	case len(accounts.Suspended) > 0 && opens:
		a.suspendsLeavers = syncs[i]
		a.pauseSynchronisation(!p.isEmpty(), result)
		result.addChange("%s: first suspend %s", syncs[i], describePeople(accounts.Suspended))
	}
	return nil
}

// guardUnconfirmedDepartures keeps new access from the people of a mass departure that nobody has confirmed yet, whose
// accounts still work. A failed dry run only warns, so that a broken synchronisation doesn't block other changes.
func (a *Apply) guardUnconfirmedDepartures(ctx context.Context, result *Result) {
	r, syncs := a.run, a.run.instances.of(syncPart)
	i := slices.IndexFunc(syncs, r.hasServedKey)
	if i < 0 {
		r.warnOfUncheckedLeavers(result, "the synchronisation's client is suspended or not admitted")
		return
	}

	answer, err := r.send(ctx, syncs[i], request{Step: stepLookUp, LookUp: lookUp{PlansAccounts: true}})
	if err != nil {
		r.warnOfUncheckedLeavers(result, fmt.Sprint("the dry run failed: ", err))
		return
	}

	if accounts := answer.Found.Accounts; accounts.IsMassDeparture {
		result.addChange("accounts: this may OPEN access for %s whose departure nobody has confirmed. "+
			"To suspend them first, run: %s", describePeople(accounts.Suspended), r.confirmCommand(syncs[i], accounts))
		a.needDoor("leavers", result)
	}
}

// warnOfUncheckedLeavers adds a warning to the plan's verdict on access, unless no synchronisation is installed yet.
func (r *run) warnOfUncheckedLeavers(result *Result, cause string) {
	syncs := r.instances.of(syncPart)
	i := slices.IndexFunc(syncs, func(in *instance) bool { return in.state.Config != "" })
	if i < 0 {
		return
	}

	result.Access = append(result.Access,
		"accounts: not checked: whether many leavers still have accounts, because "+cause,
		"accounts: this may OPEN access for users who have left. To list them first, run: "+
			r.connectorCommand(syncs[i], "run --dry-run"))
}

func (r *run) hasServedKey(in *instance) bool {
	return r.has.servesKey(in.state.PublicKeys["credentials"])
}

// confirmCommand returns the command that confirms a mass departure.
func (r *run) confirmCommand(sync *instance, accounts accountChanges) string {
	return r.connectorCommand(sync, fmt.Sprint("run --allow-departures ", len(accounts.Suspended)))
}

// pauseSynchronisation keeps it from resuming accounts by its present settings.
func (a *Apply) pauseSynchronisation(waitsForApproval bool, result *Result) {
	step := interim{stops: true}
	if waitsForApproval {
		step.paused = []string{"the synchronisation"}
	}
	for _, in := range a.changed.of(syncPart) {
		if in.state.Config != "" && !in.state.isPaused() {
			a.addClosing(closing{instance: in, interim: step, keepsConfig: true}, result)
		}
	}
}

// selectsOtherPeople reports whether the new settings of a synchronisation may find other people.
func (in *instance) selectsOtherPeople() bool {
	present, _ := in.readComparableSettings() // a configuration that can't be read finds nobody
	return narrowSettings(pickKeys(present, "group", "ldap"), pickKeys(in.settings, "group", "ldap")) == nil
}

// mayOpen reports whether the new settings of a portal or a RADIUS server may admit more people.
func (in *instance) mayOpen() bool {
	present, _ := in.readComparableSettings() // a configuration that can't be read admits nobody
	wanted := withShortPaths(in.settings, in.state.Folder)
	return mayAdmitMore(wanted, present)
}

// mayAdmitMore reports whether some settings may admit somebody whom others refuse.
func mayAdmitMore(settings, others table) bool {
	isWider := func(own, other table) bool {
		return other == nil || len(describeDifferences(own, narrowSettings(own, other))) > 0
	}
	return isWider(settings, others) || slices.ContainsFunc(listClients(settings), func(client table) bool {
		return isWider(client, findSameClient(listClients(others), client))
	})
}

// closeFirst carries the closings out. It returns the commands that the operator must run before apply can go on.
func (a *Apply) closeFirst(ctx context.Context) (commands []string, _ error) {
	r := a.run
	for _, c := range a.closings {
		q := request{Step: stepClose, KeepsConfig: c.keepsConfig, Stops: c.interim.stops}
		for _, s := range listSecrets(c.settings) {
			q.WantedSecrets = append(q.WantedSecrets, s.value)
		}

		r.Say("closing %s", c)
		if _, err := r.send(ctx, c.withSettings(c.interim.settings), q); err != nil {
			return nil, err
		}

		switch {
		case c.state.Service != serviceUnmanaged:
		case c.interim.stops:
			commands = append(commands, fmt.Sprintf("# stop %s: systemd doesn't manage it", c))
		default:
			commands = append(commands, withComment(r.startCommand(c.instance), "restart it: systemd doesn't manage it"))
		}
	}
	if commands != nil {
		return commands, nil
	}

	if r.comparePolicies().mayOpenAnything() || a.suspendsLeavers != nil {
		if err := a.retireLeftovers(ctx); err != nil {
			return nil, err
		}
	}
	if a.suspendsLeavers == nil {
		return nil, nil
	}
	_, err := r.send(ctx, a.suspendsLeavers, request{Step: stepSuspend})
	return nil, err
}

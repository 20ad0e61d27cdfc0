package company

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
)

// Apply makes the servers and the cluster match a company's file.
type Apply struct {
	Operator
	Company *Company
	// IsDryRun makes it `connect plan`, which changes nothing.
	IsDryRun       bool
	Secrets        []string // NAME=FILE
	Open           []string // doors
	OverwriteEdits bool
	AllowPause     bool
	// Show gets the changes before any of them is made.
	Show func(changes []string)

	run            *run
	changed        instances // those that need a restart
	changesServers bool
	waivedLogins   []string
	passwordDoors  []string // the applications that lose a password check

	withdrawals     []wire.Proposal
	closings        []closing
	leftovers       instances
	departed        []string  // the clients that apply suspends last, because their servers have left the file
	departedFirst   []string  // those among such clients that apply suspends before anything opens
	suspendsLeavers *instance // the synchronisation that does so before anything opens; nil: none
	mayOpenAccounts bool      // the new synchronisation creates or resumes accounts, or that isn't known
}

// Run stops at a proposal that needs more signatures. Until then, it only takes access away.
func (a *Apply) Run(ctx context.Context) (_ *Result, err error) {
	if a.run, err = a.newRun(ctx); err != nil {
		return nil, err
	}
	a.run.Company, a.run.isDryRun, a.run.open = a.Company, a.IsDryRun, a.Open
	result, err := a.findChanges(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w\nNothing was changed", err)
	}
	a.run.warnOfAdmissionEnds()
	dated := a.run.planExtension(result)

	a.Show(slices.Concat(result.Changes, result.Access))
	if a.IsDryRun {
		return result, nil
	}
	if len(result.Changes) == 0 {
		return result, a.suspendDeparted(ctx) // nobody has left, but an earlier release may have written no roster
	}
	if len(result.NeededFlags) > 0 {
		return nil, term.WithExit(term.ExitRefused, fmt.Errorf("nothing was changed, because the plan has a risky "+
			"change, marked OPEN, PAUSE or OVERWRITE. Change the file or, to confirm the plan, add %s",
			strings.Join(result.NeededFlags, " ")))
	}
	if err := a.makeChanges(ctx, result); err != nil {
		return nil, fmt.Errorf("%w\nThe next apply does the rest", err)
	}
	a.run.proposeExtension(ctx, dated, result)
	return result, nil
}

func (a *Apply) findChanges(ctx context.Context) (*Result, error) {
	r, result := a.run, &Result{Next: []string{}}
	r.SayWarnings(r.Terminal)
	if err := r.readSuppliedSecrets(a.Secrets); err != nil {
		return nil, err
	}
	if err := r.inspect(ctx); err != nil {
		return nil, err
	}
	if err := r.checkRulesHaveEffects(r.Terminal, r.has.tenant.Policy.Rules); err != nil {
		return nil, err
	}
	if err := r.chooseTokenKeys(ctx); err != nil {
		return nil, err
	}
	if err := r.nameGroupsByID(ctx); err != nil {
		return nil, err
	}
	for _, in := range r.instances {
		a.addServerChanges(in, result)
	}
	a.findLeftovers(ctx, result)
	result.Changes = append(result.Changes, r.describePublishing()...)
	a.changesServers = len(result.Changes) > 0
	for _, in := range a.changed {
		if err := r.try(ctx, in); err != nil {
			return nil, err
		}
	}
	if err := a.choosePolicy(ctx); err != nil {
		return nil, err
	}
	r.warnOfGroups(ctx)
	result.WaivedLogins = a.waivedLogins
	if err := a.addClusterChanges(ctx, result); err != nil {
		return nil, err
	}
	a.judgeApplications(result)
	if len(result.Changes) > 0 {
		result.Access = append(result.Access, a.surveyAccess(ctx)...)
	}
	return result, nil
}

func (a *Apply) addServerChanges(in *instance, result *Result) {
	r := a.run
	if in.suspectedAs != "" {
		door := r.instances.nameClient(in)
		result.addChange("%s: OPEN %s, and send it secrets, although it may be the suspended %s",
			in, door, in.suspectedAs)
		a.needDoor(door, result)
	}
	if in.isRefused {
		r.Say("warning: %s is left alone, and shares no secret, while the cluster refuses its key", in)
		if in.state.Config != "" && len(in.describeConfigChanges()) > 0 {
			r.Say("warning: %s keeps its former settings. "+
				"Stop its service before you reopen its client, and then apply", in)
		}
		return
	}
	r.warnOfNewAddress(in)
	if in.state.Journal.IsClosed && in.state.Service == serviceUnmanaged {
		r.Say("warning: %s must have been restarted or stopped since apply closed it, before anybody signs", in)
	}
	if in.state.Service == serviceStopped {
		r.Say("warning: %s is stopped, and stays that way. To start it: %s", in, r.startCommand(in))
	}
	if in.findChanges(r.describeSecretChanges(in)); len(in.changes) == 0 {
		return
	}
	a.changed = append(a.changed, in)
	if in.losesEdits() {
		in.changes = append(in.changes, "OVERWRITE "+in.configPath()+", which somebody has edited there")
		if !a.OverwriteEdits {
			result.needFlag("--overwrite-edits")
		}
	}
	for _, change := range in.changes {
		result.Changes = append(result.Changes, fmt.Sprintf("%s: %s", in, change))
	}
}

func (r *run) warnOfNewAddress(in *instance) {
	present, _ := in.readPresentSettings() // a configuration that can't be read has no address
	was := originOfURL(stringAt(present, "url"))
	if in.part == portalPart && was != "" && was != r.originOf(portalPart) {
		r.Say("warning: %s: with another url, everybody must set the app for trusted devices up again, "+
			"links that were mailed stop working, and OpenID clients need the new issuer", in)
	}
}

func (a *Apply) choosePolicy(ctx context.Context) (err error) {
	r := a.run
	policy, warnings := r.completePolicy(r.has.tenant.Policy, len(r.has.listTenantClients()) == 0)
	r.sayWarnings(warnings)
	if r.settings.Officers != nil {
		if policy.Officers, err = a.chooseOfficers(ctx); err != nil {
			return err
		}
	}
	if policy.Groups, err = r.resolveGroups(ctx); err != nil {
		return err
	}
	r.listOwnRuleClients(&policy)
	if err := a.chooseWaiver(ctx, &policy); err != nil {
		return err
	}
	policy = policyfile.KeepUnnamed(r.has.tenant.Policy, policy)
	if err := checkPolicy(policy); err != nil {
		return term.WithExit(term.ExitConfig, fmt.Errorf("%s: %w", r.document.Path, r.document.AddLine(err, "policy: ", "")))
	}
	r.want.policy = policy
	return nil
}

func (a *Apply) chooseOfficers(ctx context.Context) (_ []string, err error) {
	r := a.run
	choice := officerChoice{listed: r.officers, present: r.has.tenant.Policy.Officers, open: a.Open, approvals: r.policy.OfficerApprovals}
	var answers found
	if accounts := choice.listAccounts(); accounts != nil {
		if answers, err = r.lookUpAccounts(ctx, lookUp{PasskeysOf: accounts}); err != nil {
			return nil, err
		}
	}
	entries, notes := choice.chooseEntries(answers.Passkeys)
	for _, note := range notes {
		r.Say("%s", note)
	}
	return entries, nil
}

func (a *Apply) addClusterChanges(ctx context.Context, result *Result) error {
	r := a.run
	p, err := r.planCluster()
	if err != nil {
		return err
	}
	if err := p.checkSize(r.settings.Tenant); err != nil {
		return err
	}
	r.sayWarnings(p.warnings)
	r.sayWarnings(describeFailingWebhooks(r.has.tenant, time.Now()))

	a.planClosings(result)
	if err := a.planDepartures(ctx, p, result); err != nil {
		return err
	}
	if err := a.planWithdrawals(ctx, p, result); err != nil {
		return err
	}

	for _, change := range p.summary {
		result.addChange("cluster: %s", change)
	}
	for _, door := range slices.Compact(p.doors) {
		result.addChange("cluster: OPEN %s, which one operator may have closed", door)
		a.needDoor(door, result)
	}
	a.guardRuleClients(result)
	a.guardOutsiders(result)
	return nil
}

func (a *Apply) needDoor(door string, result *Result) {
	if !slices.Contains(a.Open, door) {
		result.needFlag("--open " + door)
	}
}

// makeChanges closes before it opens: at each moment, somebody gets in only if the old or the new file allows it.
func (a *Apply) makeChanges(ctx context.Context, result *Result) (err error) {
	r := a.run
	if err := a.withdrawProposals(); err != nil {
		return err
	}
	if err := r.stage(ctx, a.changed); err != nil {
		return err
	}
	if err := r.suspendClients(ctx, a.departedFirst); err != nil {
		return err
	}
	if commands, err := a.closeFirst(ctx); err != nil || commands != nil {
		result.Next = append(commands, "# then run this apply again")
		return err
	}

	if result.Proposal, err = r.propose(ctx); err != nil {
		return err
	}
	if isOpen(result.Proposal) {
		result.Next = append(result.Next, describeApproval(result.Proposal))
		if a.changesServers {
			command := a.Command()
			for _, door := range a.passwordDoors { // which only the servers open
				command += " --open " + server(thisMachine).quotePath(door)
			}
			result.Next = append(result.Next, withComment(command, "then this changes the servers"))
		}
		return nil
	}
	return a.changeServers(ctx, result)
}

// changeServers comes when the cluster matches the file.
func (a *Apply) changeServers(ctx context.Context, result *Result) error {
	r := a.run
	if err := a.checkNoPolicyWaits(ctx); err != nil {
		return err
	}
	if err := a.retireLeftovers(ctx); err != nil {
		return err
	}

	for _, in := range a.changed {
		if in.state.Service == serviceUnmanaged {
			result.Next = append(result.Next, withComment(r.startCommand(in), "start or restart it: systemd doesn't manage it"))
		}
	}
	result.Next = append(result.Next, r.describeNewClientSecrets(a.changed)...)
	if err := r.publishTokenKeys(ctx); err != nil {
		return err
	}
	if err := r.activateConnectors(ctx, a.changed); err != nil {
		return err
	}
	return a.suspendDeparted(ctx) // their replacements run by now
}

// DefaultFile is the company's file unless a flag names another.
const DefaultFile = "company.toml"

// Command is that of apply with the same flags, but without --open: a door that is closed again later must stay closed.
func (a *Apply) Command() string {
	command, here := "strongroom connect apply", server(thisMachine)
	if path := a.Company.document.Path; path != DefaultFile {
		command += " --file " + here.quotePath(path)
	}
	for _, secret := range a.Secrets {
		command += " --secret " + here.quotePath(secret)
	}
	if a.OverwriteEdits {
		command += " --overwrite-edits"
	}
	if a.AllowPause {
		command += " " + pauseFlag
	}
	if a.SetWebhook {
		command += " --set-webhook"
	}
	return command
}

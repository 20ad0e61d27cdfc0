package company

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
)

// Operator is who runs plan or apply.
type Operator struct {
	*term.Terminal
	Cluster   *client.Client
	Authority []byte // of the cluster, as PEM
	// PublicKey is as in wire.Operator.
	PublicKey string
	// Sign has the operator read and sign a proposal.
	Sign func(*wire.Proposal) (*wire.Proposal, error)
	// Withdraw has the operator withdraw their own proposal.
	Withdraw func(*wire.Proposal) (*wire.Proposal, error)
	// SetWebhook points the front-end's webhook to the portal, also if it leads elsewhere.
	SetWebhook bool

	// transport takes a request to a server; nil: server.send.
	transport func(server, context.Context, *request) (reply, error)
}

// Result is what a run has found, and what is left to do.
type Result struct {
	Changes []string `json:"changes,omitzero"`
	// Access says who gains and who loses access by them.
	Access []string `json:"access,omitzero"`
	// NeededFlags are those without which apply refuses the changes.
	NeededFlags []string `json:"needed_flags,omitzero"`
	// WaivedLogins are those of a new list for enrol_until.
	WaivedLogins []string `json:"waived_logins,omitzero"`
	// Proposal is nil if the cluster has everything already.
	Proposal *wire.Proposal `json:"proposal,omitzero"`
	// Extension is the proposal that removes the end dates of admissions, if apply has made or found one.
	Extension *wire.Proposal `json:"extension,omitzero"`
	Next      []string       `json:"next"`
}

func (r *Result) addChange(format string, args ...any) {
	r.Changes = append(r.Changes, fmt.Sprintf(format, args...))
}

func (r *Result) needFlag(flag string) {
	if !slices.Contains(r.NeededFlags, flag) {
		r.NeededFlags = append(r.NeededFlags, flag)
	}
}

// run has the steps that plan and apply share.
type run struct {
	*Operator
	*Company
	isDryRun bool
	open     []string // doors

	cluster  *wire.Cluster
	has      present
	want     goal
	supplied map[string]string // secrets that replace those of the servers, by their names in the company's file
	typed    map[string]string // passwords for the servers that lack them
}

func (o *Operator) newRun(ctx context.Context) (*run, error) {
	cluster, err := o.Cluster.GetCluster(ctx)
	if err != nil {
		return nil, err
	}
	if o.transport == nil {
		o.transport = server.send
	}
	return &run{Operator: o, cluster: cluster, supplied: map[string]string{}, typed: map[string]string{}}, nil
}

func (r *run) listNodes() (addresses []string) {
	for _, n := range r.cluster.Nodes {
		addresses = append(addresses, n.APIAddress)
	}
	slices.Sort(addresses)
	return addresses
}

func (r *run) sayWarnings(warnings []string) {
	for _, warning := range warnings {
		r.Say("warning: %s", warning)
	}
}

// send completes a request with what the instance should have.
func (r *run) send(ctx context.Context, in *instance, q request) (reply, error) {
	if in.isRefused && len(in.secrets) > 0 {
		return reply{}, fmt.Errorf("%s gets no secret, because it is or may be a client that the cluster refuses, "+
			"so an attacker may control it. `strongroom connect plan` says what to do", in)
	}
	if len(in.secrets) > 0 || q.Step == stepReveal {
		if err := r.checkNeighboursAreTrusted(in); err != nil {
			return reply{}, err
		}
	}

	q.Connector, q.Folder, q.Writer, q.Authority = in.Name, r.settings.Folder, byApply, r.Authority
	q.Config, q.Attachments, q.Secrets = formatTable(in.settings), in.attachments, in.secrets
	answer, err := r.transport(in.server, ctx, &q)
	for _, note := range answer.Notes {
		r.Say("%s: %s", in, note)
	}
	switch {
	case err != nil:
	case answer.Problems != nil:
		err = r.locateProblems(in, answer.Problems)
	case answer.Error != "":
		err = errors.New(answer.Error)
	default:
		if q.Step == stepInspect || q.Step == stepStage {
			in.state = answer.State
		}
		return answer, nil
	}
	return answer, fmt.Errorf("%s: %w", in, err)
}

// inspect reads what the servers and the cluster have. It needs all servers: one that is down may have the only copy of a secret,
// and a restart of its twin would leave nobody to serve.
func (r *run) inspect(ctx context.Context) error {
	for _, in := range r.instances {
		in.addKeyDefaults(in.settings, r.listNodes(), r.settings.Folder)
		r.Say("reading %s", in)
		if _, err := r.send(ctx, in, request{Step: stepInspect}); err != nil {
			return err
		}
	}
	if err := r.readTenant(ctx); err != nil { // afterwards, so that it knows a key that was just renewed
		return err
	}
	r.markRefused(ctx)
	return nil
}

func (r *run) readTenant(ctx context.Context) error {
	tenant, err := r.Cluster.GetTenant(ctx, r.settings.Tenant)
	if err != nil {
		return err
	}
	tenant.Policy = policyfile.WithoutIdleSettings(tenant.Policy)
	r.has = present{trustDomain: r.cluster.TrustDomain, level: r.cluster.FeatureLevel, tenant: tenant}
	return r.readClients(ctx)
}

func (r *run) readClients(ctx context.Context) error {
	clients, err := r.Cluster.GetClients(ctx)
	if err == nil {
		r.has.clients = clients.Clients
	}
	return err
}

// try has a server try its connector's settings, unless a plan lacks a password for that.
func (r *run) try(ctx context.Context, in *instance) error {
	missing, err := r.gatherSecrets(ctx, in, stepTry)
	if len(missing) > 0 {
		r.Say("%s isn't tried without --secret %s=FILE", in, missing[0])
	} else if err == nil {
		r.Say("trying %s", in)
		_, err = r.send(ctx, in, request{Step: stepTry, Skips: r.chooseSkips(in)})
	}
	return err
}

// chooseSkips has apply try only what changes. Otherwise, an outage would keep operators from removing an application.
func (r *run) chooseSkips(in *instance) connect.SetupSkips {
	present, _ := in.readPresentSettings() // keepsServer is false if it can't be read
	hasNewGroups := hasMoreThan(r.listNamedGroups(in.settings), r.listNamedGroups(present))
	return connect.SetupSkips{Directory: in.keepsServer("ldap") && !hasNewGroups, Mail: in.keepsServer("smtp")}
}

func (r *run) listKeys(of instances) (keys []wire.SetupClient) {
	for _, in := range of {
		for _, key := range in.keys {
			keys = append(keys, wire.SetupClient{
				PublicKey: in.state.PublicKeys[key.setting], Role: key.role, Name: r.instances.nameClient(in),
			})
		}
	}
	return keys
}

func (r *run) hasNewKeys(of instances) bool {
	return slices.ContainsFunc(r.listKeys(of), func(key wire.SetupClient) bool { return r.has.findClient(key.PublicKey) == nil })
}

// planCluster compares the cluster with the policy, and with the keys and the secrets that the servers have by now.
func (r *run) planCluster() (*plan, error) {
	earlier := r.want
	r.want.keys, r.want.frontend, r.want.gateway = r.listKeys(r.instances), r.findWebhookGoal(portalPart), r.findWebhookGoal(smsPart)
	r.want.frontend.isInDoubt = r.want.frontend.isInDoubt || earlier.frontend.isInDoubt
	r.want.gateway.isInDoubt = r.want.gateway.isInDoubt || earlier.gateway.isInDoubt
	return makePlan(r.want, r.has)
}

// stage goes in the order of the file, so that later servers get the secrets that the first one makes.
func (r *run) stage(ctx context.Context, all instances) error {
	for _, in := range all {
		if _, err := r.gatherSecrets(ctx, in, stepStage); err != nil {
			return err
		}
		if _, err := r.send(ctx, in, request{Step: stepStage, Tenant: r.settings.Tenant}); err != nil {
			return err
		}
		for _, key := range r.listKeys(instances{in}) {
			if r.has.findClient(key.PublicKey) == nil {
				r.Say("%s: ready, with the key SHA-256 %s", in, hashKey(key.PublicKey))
			}
		}
	}
	return nil
}

// activateConnectors takes one server at a time, and stops at the first failure. Of each connector, it begins with
// those that don't run.
func (r *run) activateConnectors(ctx context.Context, all instances) error {
	all = slices.Clone(all)
	rank := func(in *instance) int {
		if in.state.Service == serviceRunning {
			return 2*slices.Index(parts, in.part) + 1
		}
		return 2 * slices.Index(parts, in.part)
	}
	slices.SortStableFunc(all, func(x, y *instance) int { return rank(x) - rank(y) })
	for _, in := range all {
		if err := ctx.Err(); err != nil {
			return err
		}
		if in.state.Service.shouldRun() {
			r.Say("starting %s", in)
		}
		if _, err := r.send(ctx, in, request{Step: stepActivate, KeepsConfig: in.keepsConfig}); err != nil {
			return err
		}
	}
	return nil
}

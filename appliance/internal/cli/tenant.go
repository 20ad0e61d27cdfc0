package cli

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/text"
)

func newTenantCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("tenant", "List, show, suspend and reopen tenants", "", &cobra.Command{
		Use:     "get TENANT",
		Short:   "Show the policy and the webhooks of a tenant, and how many notices are queued",
		Example: "  strongroom tenant get acme",
		RunE:    o.runRequest(o.getTenantWithFailures),
	}, &cobra.Command{
		Use: "list", Short: "List the names of all tenants", Example: "  strongroom tenant list",
		RunE: o.runRequest(func(q request) (any, error) { return q.GetTenants(q.ctx) }),
	},
		o.newSuspendCommand("tenant", "suspend TENANT", "Suspend a tenant: refuse all its clients, also on open connections"),
		o.newSuspendCommand("tenant", "reopen TENANT", "Propose to reopen a suspended tenant")))
}

// getTenantWithFailures reads a tenant. If notices wait, it also tries to learn the cause from the leader.
func (o *connection) getTenantWithFailures(q request) (any, error) {
	tenant, err := o.getExistingTenant(q, q.args[0])
	lacksCause := func(hook *wire.Webhook) bool { return hook != nil && hook.Waiting > 0 && hook.Failure == "" }
	if err != nil || !lacksCause(tenant.Frontend) && !lacksCause(tenant.Gateway) {
		return tenant, err
	}

	nodes, err := o.newInspector()
	if err != nil {
		return nil, err
	}
	defer nodes.close()

	if fromLeader, err := nodes.fetchTenantsFromLeader(q.ctx, tenant.Name); err == nil {
		fromLeader[0].Policy = tenant.Policy
		return fromLeader[0], nil
	}
	return tenant, nil
}

// getExistingTenant reads a tenant. A tenant exists as soon as something names it, so a typing mistake would make a new one. Only the
// first tenant of a cluster is made without --new-tenant.
func (o *connection) getExistingTenant(q request, name string) (*wire.Tenant, error) {
	known, err := q.GetTenants(q.ctx)
	if err != nil {
		return nil, err
	}
	if o.newTenant || len(known.Names) == 0 || slices.Contains(known.Names, name) {
		tenant, err := q.GetTenant(q.ctx, name)
		if err != nil {
			return nil, err
		}
		tenant.Policy = policyfile.WithoutIdleSettings(tenant.Policy)
		return tenant, nil
	}
	advice := "`strongroom tenant list` shows all."
	if like := config.Similar(name, slices.Values(known.Names)); like != "" {
		advice = "did you mean " + like + "?"
	}
	return nil, term.WithExit(term.ExitUsage, fmt.Errorf("there is no tenant %q; %s To make one, add --new-tenant to `client admit`, "+
		"`policy set` or `webhook set`", name, advice))
}

func (o *connection) addNewTenantFlag(c *cobra.Command) {
	c.Flags().BoolVar(&o.newTenant, "new-tenant", false, "Create the tenant if it doesn't exist")
}

func newWebhookCommand(o *connection) *cobra.Command {
	var r wire.Webhook
	var withSecret bool
	set := &cobra.Command{
		Use:   "set TENANT frontend|gateway URL",
		Short: "Set the URL of a webhook, and print its new secret once",
		Long: `The URL begins with https://, or with http:// for a loopback address. The hardware generates the secret
that signs the notices. It is printed once, alone on stdout.`,
		Example: "  (umask 077; strongroom webhook set acme gateway https://sms.example.com/strongroom " +
			">gateway-secret)",
		PreRunE: func(*cobra.Command, []string) (err error) {
			if withSecret {
				r.Secret, err = o.WireSecret("Secret")
			}
			return err
		},
		RunE: o.runRequest(func(q request) (any, error) {
			if _, err := o.getExistingTenant(q, q.args[0]); err != nil {
				return nil, err
			}
			r.URL = q.args[2]
			o.expectedLines = []string{"destination: " + q.args[1], "url: " + strconv.QuoteToASCII(r.URL)}
			return q.PutWebhook(q.ctx, q.args[0], q.args[1], r)
		}),
	}
	o.addNewTenantFlag(set)
	set.Flags().BoolVar(&withSecret, "secret-stdin", false,
		"Read the secret from stdin: whsec_ and 24 to 64 bytes in base64")
	return o.addConnectionFlags(newCommandGroup("webhook", "Set and remove the URLs to which a tenant's notices are posted", `
The destination frontend gets the notices of sign-ins, credentials and recoveries, and notifies users' devices. The
destination gateway gets the codes for SMS and voice calls. Both are posted as Standard Webhooks specifies it; the
hardware signs them. To see the queue, run strongroom tenant get.`,
		set,
		&cobra.Command{
			Use:     "remove TENANT frontend|gateway",
			Short:   "Remove a webhook, and drop its pending notices",
			Example: "  strongroom webhook remove acme gateway",
			PreRunE: func(_ *cobra.Command, args []string) error {
				return o.Confirm(args[0], fmt.Sprintf("This drops the notices of %s that wait for the %s.", args[0],
					args[1]))
			},
			RunE: o.runRequest(func(q request) (any, error) {
				o.expectedLines = []string{"destination: " + q.args[1], `url: ""`}
				return q.DeleteWebhook(q.ctx, q.args[0], q.args[1])
			}),
		}))
}

// webhookChange finds the destination in a proposal's text, and the old and the new URL without their queries.
var webhookChange = text.NewPattern(`\nact: set-webhook\n.*\ndestination: (\w+)\nurl: "([^"?]+).* -> "([^"?]+)`)

// warnOfDisplacedWebhook warns a signer if the proposal takes the notices away from another receiver.
func (o *connection) warnOfDisplacedWebhook(p *wire.Proposal) {
	found := webhookChange.FindStringSubmatch(p.Text)
	if found == nil {
		return
	}

	if destination, old, next := found[1], found[2], found[3]; old != next {
		o.Warn(fmt.Sprintf("a tenant has only one %s webhook, so %q will get no more notices", destination, old))
	}
}

package cli

import (
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

func newClientCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("client", "Manage API clients", `
A client is a key that operators have admitted. Front-ends authenticate users, help desks read
accounts, auditors read the log, and monitors read the status.`,
		newClientCodeCommand(o),
		newClientKeyCommand(o),
		newClientAdmitCommand(o),
		&cobra.Command{
			Use: "list", Short: "List all clients, their states, and when their keys expire", Example: "  strongroom client list",
			RunE: o.runRequest(func(q request) (any, error) { return q.GetClients(q.ctx) }),
		},
		o.newSuspendCommand("client", "suspend CLIENT", "Suspend a client on all nodes, also on open connections"),
		o.newSuspendCommand("client", withholdNames+" CLIENT", "Revoke an auditor's --names-of and its search by name"),
		newClientReopenCommand(o), newClientExtendCommand(o),
		&cobra.Command{
			Use: "public-key FOLDER", Short: "Print a client's current public key",
			Example: "  strongroom client public-key web-1 >web-1.pub",
			RunE: func(_ *cobra.Command, args []string) error {
				public, err := client.Folder(args[0]).PublicKey()
				if err != nil {
					return err
				}
				return o.printPublicKey(public)
			},
		},
		newClientRenewCommand(o),
	))
}

const withholdNames = "withhold-names"

// newSuspendCommand returns a command that suspends a client or a tenant, reopens it, or withholds names from an auditor.
func (o *connection) newSuspendCommand(of, use, short string) *cobra.Command {
	example := "acme"
	if of == "client" {
		example = "spiffe://strongroom.example/tenant/acme/frontend/web-1"
	}
	c := &cobra.Command{Use: use, Short: short}
	if c.Name() == withholdNames {
		example = "spiffe://strongroom.example/auditor/jo"
	}
	c.Example = fmt.Sprintf("  strongroom %s %s %s", of, c.Name(), example)
	c.RunE = o.runRequest(func(q request) (any, error) {
		r := wire.Suspension{Client: q.args[0], Reopen: c.Name() == "reopen"}
		if of == "tenant" {
			r.Client, r.Tenant = "", r.Client
		} else if !strings.HasPrefix(r.Client, "spiffe://") {
			known, err := q.GetClients(q.ctx)
			if err != nil {
				return nil, err
			}
			return nil, errorNoSuchClient(r.Client, known.Clients)
		}

		if c.Name() == withholdNames {
			return q.WithholdNames(q.ctx, wire.NameWithholding{Client: r.Client})
		}
		return q.Suspend(q.ctx, r)
	})
	return c
}

// errorNoSuchClient names the SPIFFE IDs of the clients that were admitted under a name.
func errorNoSuchClient(name string, known []wire.Client) error {
	var meant []string
	for _, c := range known {
		if strings.HasSuffix(c.Identity, "/"+name) && !c.Replaced {
			meant = append(meant, strconv.QuoteToASCII(c.Identity))
		}
	}
	advice := "`strongroom client list` shows their SPIFFE IDs"
	if len(meant) > 0 {
		advice = "nothing was done. Give the whole SPIFFE ID: " + strings.Join(meant, " or ")
	}
	return term.WithExit(term.ExitRefused, fmt.Errorf("there is no client %.200q; %s", name, advice))
}

func newClientAdmitCommand(o *connection) *cobra.Command {
	var r wire.ClientRequest
	var lifetime, keyLifetime time.Duration
	var out, public string
	var exemption exemptionChoice
	c := &cobra.Command{
		Use:   "admit --role ROLE --name NAME (--public-key FILE | --out FOLDER)",
		Short: "Propose to admit a client",
		Long: `With --public-key, admits the key that strongroom client key generated on the client's machine. With --out, generates a key
on this machine, and writes cert.pem, authority.pem and key.pem, which only its owner can read, to a folder.
If the command is interrupted, run it again.

A key expires after seven days, or after --key-lifetime: have the client run strongroom client renew every day.
The admission lasts until the client is suspended, or for --lifetime. An auditor's lasts a year, unless it has
--until-suspended.`,
		Example: `  strongroom client admit --role frontend --tenant acme --name web-1 --public-key web-1.pub
  strongroom client admit --role monitor --name on-call --key-lifetime 366d --out on-call
  strongroom client admit --role auditor --name jo --lifetime 720h --out jo
  strongroom client admit --role auditor --name quarterly --key-lifetime 100d --public-key quarterly.pub`,
		PreRunE: func(c *cobra.Command, _ []string) error {
			switch roles := []string{"frontend", "verifier", "enroller", "helpdesk", "auditor", "monitor"}; {
			case !slices.Contains(roles, r.Role):
				return usageError(c, fmt.Errorf("--role: %q is not one of %s", r.Role, strings.Join(roles, ", ")))
			case r.Role == "auditor" && r.Tenant != "":
				return usageError(c, errors.New("an auditor reads the log of all tenants: leave out --tenant"))
			case r.Role == "monitor" && r.Tenant != "":
				return usageError(c, errors.New("a monitor reads the status of the whole cluster: leave out --tenant"))
			case r.Role != "auditor" && r.Role != "monitor" && r.Tenant == "":
				return usageError(c, fmt.Errorf("the role %s needs --tenant", r.Role))
			}
			if err := machine.CheckKeyLife(account.Time(keyLifetime.Milliseconds())); err != nil {
				return usageError(c, fmt.Errorf("--key-lifetime: %w", err))
			}
			if (out == "") == (public == "") {
				return usageError(c, errors.New("give either --public-key or --out"))
			}
			return checkAdmissionFlags(c, r.UntilSuspended)
		},
		RunE: o.runRequest(func(q request) (_ any, err error) {
			tenant := &wire.Tenant{}
			if r.Tenant != "" {
				if tenant, err = o.getExistingTenant(q, r.Tenant); err != nil {
					return nil, err
				}
			}
			for _, tenant := range r.NamesOf {
				if _, err := o.getExistingTenant(q, tenant); err != nil {
					return nil, err
				}
			}
			r.LifetimeSeconds, r.KeyLifetimeSeconds = int64(lifetime/time.Second), int64(keyLifetime/time.Second)
			exemptingPolicy, err := exemption.findExemptingPolicy(q, tenant, r)
			if err != nil {
				return nil, err
			}

			cluster, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}
			identity := "spiffe://" + cluster.TrustDomain + "/" + r.Role + "/" + r.Name
			if r.Tenant != "" {
				identity = "spiffe://" + cluster.TrustDomain + "/tenant/" + r.Tenant + "/" + r.Role + "/" + r.Name
			}

			if public != "" {
				r.PublicKey, err = readPublicKey(public)
			} else {
				r.PublicKey, err = o.provideClientKey(q, client.Folder(out), identity)
			}
			if err != nil {
				return nil, err
			}

			o.expectedLines = []string{
				"client: " + strconv.QuoteToASCII(identity), fmt.Sprintf("key: SHA-256 %x", sha256.Sum256(r.PublicKey)),
				machine.KeyLifeLine(account.Time(r.KeyLifetimeSeconds * 1000)), machine.NamesGrantLine(r.NamesOf),
			}
			if exemptingPolicy != nil {
				if err := o.bundleWithPolicy(&r, &tenant.Policy, exemptingPolicy); err != nil {
					return nil, err
				}
			}
			p, err := q.AdmitClient(q.ctx, r)
			if err != nil || public != "" {
				return p, err
			}
			authority, err := client.Folder(o.credentials).Authority()
			if err != nil {
				return nil, err
			}
			return p, client.Folder(out).Finish(identity, authority)
		}),
	}
	addFieldFlags(c, &r, "lifetime_seconds", "key_lifetime_seconds", "until_suspended")
	o.addNewTenantFlag(c)
	exemption.addFlags(c)
	c.Flags().StringVar(&out, "out", "", "Folder for a new key and the certificates")
	c.Flags().StringVar(&public, "public-key", "", "File with the client's public key (PKIX, PEM or DER)")
	c.Flags().Var(newDurationFlag(&lifetime, 0), "lifetime", lifetimeHelp)
	c.Flags().Var(newDurationFlag(&keyLifetime, 0), "key-lifetime", "Lifetime of each key, 2d to 366d (default 7d)")
	addUntilSuspendedFlag(c, &r.UntilSuspended)
	for _, name := range []string{"role", "name"} {
		_ = c.MarkFlagRequired(name)
	}
	_ = c.MarkFlagDirname("out")
	_ = c.MarkFlagFilename("public-key", "pub", "pem")
	return c
}

// provideClientKey generates a key in the folder, or keeps the one from an unfinished admission of the same client.
// It returns the public key.
func (o *connection) provideClientKey(q request, folder client.Folder, identity string) ([]byte, error) {
	public, err := folder.PublicKey()
	if err != nil {
		return folder.NewKey()
	}

	isUnfinished, err := isAdmissionUnfinished(q, identity, public)
	if err != nil {
		return nil, err
	}
	if !isUnfinished {
		return folder.NewKey() // which refuses to overwrite credentials
	}
	o.Say("keeping the key in %s, whose admission wasn't finished", folder)
	return public, nil
}

// isAdmissionUnfinished reports whether this key was proposed for the client, and no admission of the client has
// followed. It isn't enough that the cluster doesn't know the key: it may have been replaced after a theft.
func isAdmissionUnfinished(q request, identity string, public []byte) (bool, error) {
	proposals, err := q.GetProposals(q.ctx)
	if err != nil {
		return false, err
	}
	known, err := q.GetClients(q.ctx)
	if err != nil {
		return false, err
	}

	isNewClient := !slices.ContainsFunc(known.Clients, func(c wire.Client) bool { return c.Identity == identity })
	lines := fmt.Sprintf("\nclient: %+q\nkey: SHA-256 %x\n", identity, sha256.Sum256(public))
	return slices.ContainsFunc(proposals.Proposals, func(p wire.Proposal) bool {
		// An admission ends all open proposals for its client.
		return strings.Contains(p.Text, lines) && (p.State == "open" || isNewClient && p.State != "done")
	}), nil
}

const lifetimeHelp = "How long from now a client may renew its key (default: no limit, or 8760h for an auditor)"

// addUntilSuspendedFlag adds the alternative to a command's --lifetime.
func addUntilSuspendedFlag(c *cobra.Command, value *bool) {
	c.Flags().BoolVar(value, "until-suspended", false, "Give an auditor no expiry date either; its key still has to be renewed")
}

// checkAdmissionFlags refuses an admission that both has an end date and has none.
func checkAdmissionFlags(c *cobra.Command, untilSuspended bool) error {
	if untilSuspended && c.Flags().Changed("lifetime") {
		return usageError(c, errors.New("give either --lifetime or --until-suspended"))
	}
	return nil
}

func (o *connection) printPublicKey(public []byte) error {
	o.Say("key: SHA-256 %x", sha256.Sum256(public))
	return writeFileAnswer(o.Terminal, fileAnswer{text: pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})})
}

// renewKeyWhenRefused lets a command continue if its key has expired, or is newer than a backup that was restored.
func (o *connection) renewKeyWhenRefused(cluster *client.Client) {
	if o.operator != nil {
		return
	}
	folder := client.Folder(o.credentials)
	folder.RenewWhenRefused(cluster, func(err error) {
		if err == nil {
			o.Say("the cluster refused the key in %s, so it was renewed", folder)
		}
		if err := datadir.HandOverKey(folder); err != nil {
			o.Say("%v", err)
		}
	})
}

func newClientRenewCommand(o *connection) *cobra.Command {
	var shared bool
	c := &cobra.Command{
		Use:   "renew",
		Short: "Renew this client's key",
		Long: `For all clients but operators: run it every day. The old key works for ten more minutes. If it is
interrupted, run it again. It also works for 30 days after the key has expired, and after the cluster was restored from a
backup with an earlier key. The timer strongroom-renew@USER.timer runs it.

With --shared, replicas read the folder or copies of it. A run adds the next key, and a run 23 hours later renews to that key.
Run it every hour, in one place. See "Replicas" in agent.md.`,
		Example: "  strongroom client renew --credentials web-1",
		RunE: o.runRequest(func(q request) (any, error) {
			folder := client.Folder(o.credentials)
			if shared {
				return folder.RenewShared(q.ctx, q.Client, func(step string) { o.Say("%s", step) })
			}
			renewed, err := folder.Renew(q.ctx, q.Client)
			return renewed, errors.Join(err, datadir.HandOverKey(folder))
		}),
	}
	c.Flags().BoolVar(&shared, "shared", false, "Renew a key that replicas share: publish each key a day before its use")
	return c
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/firmware-sim/internal/company"
)

// The demo's names.
const (
	demoTenant  = "demo"
	demoAccount = "alice"
	demoDir     = "demo" // in the rack
	uriFile     = "otpauth"
	seedFile    = "seed"
	curlFile    = "curl"
)

// demo is an account with an authenticator whose seed we know, because the demo tenant's policy allows QR codes. The
// seed is on disk for the lines that are printed. The product never does that.
type demo struct {
	rack     *firmwaresim.Rack
	frontend firmwaresim.Credentials
	auditor  firmwaresim.Credentials
	uri      wire.Secret
}

// newDemo makes the demo, or finds it.
func newDemo(ctx context.Context, r *firmwaresim.Rack) (*demo, error) {
	d := &demo{rack: r}
	if err := d.setUp(ctx); err != nil {
		return nil, fmt.Errorf("preparing the demo: %w", err)
	}
	return d, nil
}

func (d *demo) setUp(ctx context.Context) (err error) {
	if d.frontend, err = d.rack.IssueClient(ctx, firmwaresim.Frontend, demoTenant, "web"); err != nil {
		return err
	}
	if d.auditor, err = d.rack.IssueClient(ctx, firmwaresim.Auditor, "", "demo"); err != nil {
		return err
	}
	operator, err := d.rack.Client(d.rack.Operator())
	if err != nil {
		return err
	}
	defer operator.Close()
	if err := d.retireSite(ctx, operator); err != nil {
		return fmt.Errorf("retiring the sign-in site of an earlier release: %w", err)
	}
	if err := d.rack.Approved(ctx)(operator.PutPolicy(ctx, demoTenant, firmwaresim.DemoPolicy())); err != nil {
		return fmt.Errorf("setting the tenant's policy: %w", err)
	}
	frontend, err := d.rack.Client(d.frontend)
	if err != nil {
		return err
	}
	defer frontend.Close()
	if _, err := frontend.PutAccount(ctx, demoAccount, wire.NewAccount{}); err != nil {
		return fmt.Errorf("making the account: %w", err)
	}
	if err := d.ensureAuthenticator(ctx, frontend); err != nil {
		return fmt.Errorf("adding the authenticator: %w", err)
	}
	return d.writeConfigs()
}

// retireSite deletes the webhook of the sign-in site that folders up to release 1.11.0 have, and suspends its client.
// Otherwise, notices would queue for ever, and the status would report them and the client's expired key.
func (d *demo) retireSite(ctx context.Context, operator *client.Client) error {
	all, err := operator.GetClients(ctx)
	if err != nil {
		return err
	}
	site := slices.IndexFunc(all.Clients, func(c wire.Client) bool {
		isSite := strings.HasSuffix(c.Identity, "/tenant/"+demoTenant+"/frontend/site")
		return isSite && !c.Suspended && !c.Replaced
	})
	if site < 0 {
		return nil
	}

	tenant, err := operator.GetTenant(ctx, demoTenant)
	if err != nil {
		return err
	}
	if tenant.Frontend != nil {
		if err := d.rack.Approved(ctx)(operator.DeleteWebhook(ctx, demoTenant, "frontend")); err != nil {
			return err
		}
	}

	// The suspension comes last, so that an interrupted start does all of this again.
	return d.rack.Approved(ctx)(operator.Suspend(ctx, wire.Suspension{Client: all.Clients[site].Identity}))
}

// startGateway prints the tenant's text messages and calls.
func (d *demo) startGateway(ctx context.Context, out io.Writer) (stop func(), err error) {
	operator, err := d.rack.Client(d.rack.Operator())
	if err != nil {
		return nil, err
	}
	defer operator.Close()

	webhook, stop, err := company.StartGateway(out)
	if err != nil {
		return nil, err
	}
	if err := d.rack.Approved(ctx)(operator.PutWebhook(ctx, demoTenant, "gateway", webhook)); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

// ensureAuthenticator finds the authenticator of an earlier run, or adds one. It replaces one that was never used, because such
// a seed can expire.
func (d *demo) ensureAuthenticator(ctx context.Context, frontend *client.Client) error {
	if err := os.MkdirAll(d.path(""), 0o700); err != nil {
		return err
	}
	former, err := frontend.GetAccount(ctx, demoAccount)
	if err != nil {
		return err
	}
	raw, err := os.ReadFile(d.path(uriFile))
	if err == nil && former.HadFactor {
		d.uri = wire.NewSecret(strings.TrimSpace(string(raw)))
		return d.writeSeed()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// An authenticator whose URI we lost is of no use either.
	if len(former.Credentials) > 0 {
		if _, err := frontend.TurnOffTwoFactor(client.WithoutOwner(ctx), demoAccount); err != nil {
			return err
		}
	}
	added, err := frontend.AddCredential(ctx, demoAccount, wire.NewCredential{
		Name: demoAccount, Authenticator: &wire.Authenticator{Issuer: "Strongroom demo"},
	})
	if err != nil {
		return err
	}
	d.uri = added.Issued.URI
	if err := os.WriteFile(d.path(uriFile), []byte(d.uri.Reveal()+"\n"), 0o600); err != nil {
		return err
	}
	return d.writeSeed()
}

// writeSeed writes what oathtool reads: the seed in base32.
func (d *demo) writeSeed() error {
	parsed, err := url.Parse(d.uri.Reveal())
	if err != nil || parsed.Query().Get("secret") == "" {
		return fmt.Errorf("%s has no seed", d.path(uriFile)) // the cause would quote it
	}
	return os.WriteFile(d.path(seedFile), []byte(parsed.Query().Get("secret")+"\n"), 0o600)
}

// writeConfigs writes files that keep the printed lines short: one for curl with the front-end's certificate, and one
// for strongroom with the auditor's.
func (d *demo) writeConfigs() error {
	var b strings.Builder
	for _, line := range [][2]string{
		{"cert", d.frontend.CertFile()},
		{"key", d.frontend.KeyFile()},
		{"cacert", d.frontend.AuthorityFile()},
	} {
		fmt.Fprintf(&b, "%s = \"%s\"\n", line[0], line[1])
	}
	// curl repeats requests that got 503 or 504, because an election takes a moment. The Idempotency-Key makes that
	// safe.
	b.WriteString("silent\nshow-error\nretry = 8\nretry-delay = 1\nmax-time = 20\n")
	// A node closes the connection of a client that it refuses. With HTTP/2, curl 7.88 then sometimes loses the answer's body.
	b.WriteString("http1.1\n")
	if err := os.WriteFile(d.path(curlFile), []byte(b.String()), 0o600); err != nil {
		return err
	}
	var errs []error
	for name, c := range map[string]firmwaresim.Credentials{
		"auditor": d.auditor, "alice": d.rack.OperatorNamed("alice"), "bob": d.rack.OperatorNamed("bob"),
	} {
		errs = append(errs, os.WriteFile(d.path(name+".toml"), []byte(d.clientConfig(c)), 0o600))
	}
	return errors.Join(errs...)
}

func (d *demo) clientConfig(c firmwaresim.Credentials) string {
	var nodes []string
	for _, c := range d.rack.Chassis {
		nodes = append(nodes, fmt.Sprintf("%q", c.APIAddr()))
	}
	return fmt.Sprintf("nodes = [%s]\ncredentials = %q\n", strings.Join(nodes, ", "), c.Dir)
}

func (d *demo) path(name string) string { return filepath.Join(d.rack.Dir(), demoDir, name) }

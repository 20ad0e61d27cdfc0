// Package company runs a made-up company on a rack, for `make run`: a tenant, a directory with a few people, the real portal and the
// real help desk. Text messages and mail go to the terminal. Everything listens on loopback, and nothing connects to another machine.
package company

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
)

// Tenant is the company's tenant.
const Tenant = "acme"

// Company is a company that runs.
type Company struct {
	rack      *firmwaresim.Rack
	dir       string
	portalURL string
	deskURL   string
	wikiURL   string
	policy    wire.Policy // as it was last set
	frontend  *client.Client
	passwords map[string]string // the first ones, by login
	stops     []func()
}

// Start runs the company on a rack that is up, as it was the last time. It writes text messages and mail to messages.
func Start(ctx context.Context, rack *firmwaresim.Rack, messages io.Writer) (*Company, error) {
	c := &Company{rack: rack, dir: filepath.Join(rack.Dir(), Tenant)}
	if err := c.start(ctx, &messagePrinter{out: messages}); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close stops all that Start has started.
func (c *Company) Close() {
	for _, stop := range slices.Backward(c.stops) {
		stop()
	}
}

func (c *Company) start(ctx context.Context, printer *messagePrinter) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	directoryTable, err := c.startDirectory(ctx)
	if err != nil {
		return fmt.Errorf("starting the directory: %w", err)
	}
	mailTable, err := c.startMailServer(printer)
	if err != nil {
		return fmt.Errorf("starting the mail server: %w", err)
	}
	gateway, stopGateway, err := printer.startGateway()
	if err != nil {
		return fmt.Errorf("starting the gateway for text messages: %w", err)
	}
	c.stops = append(c.stops, stopGateway)
	port, err := c.choosePort("portal.port")
	if err != nil {
		return fmt.Errorf("choosing the portal's port: %w", err)
	}
	deskPort, err := c.choosePort("desk.port")
	if err != nil {
		return fmt.Errorf("choosing the help desk's port: %w", err)
	}
	c.portalURL, c.deskURL = "http://localhost:"+port, "http://localhost:"+deskPort // passkeys can't be bound to an IP address
	notices := wire.Webhook{URL: "http://127.0.0.1:" + port + "/notices", Secret: newWebhookSecret()}
	if err := c.setUpTenant(ctx, map[string]wire.Webhook{"gateway": gateway, "frontend": notices}); err != nil {
		return fmt.Errorf("setting up the tenant %s: %w", Tenant, err)
	}
	if err := c.writeFile("webhook.secret", notices.Secret.Reveal()); err != nil {
		return err
	}
	oidcTables, err := c.startApplication(ctx)
	if err != nil {
		return fmt.Errorf("starting the wiki: %w", err)
	}
	if err := c.startPortal(ctx, "127.0.0.1:"+port, directoryTable+passwordResetTable+mailTable+oidcTables); err != nil {
		return fmt.Errorf("starting the portal: %w", err)
	}
	if err := c.startDesk(ctx, "127.0.0.1:"+deskPort, directoryTable+mailTable); err != nil {
		return fmt.Errorf("starting the help desk: %w", err)
	}
	c.watchOfficers(printer)
	return nil
}

// setUpTenant sets the policy, and keeps the officers of an earlier run.
func (c *Company) setUpTenant(ctx context.Context, webhooks map[string]wire.Webhook) error {
	operator, err := c.rack.Client(c.rack.Operator())
	if err != nil {
		return err
	}
	defer operator.Close()
	c.policy = firmwaresim.CompanyPolicy(c.portalURL, c.deskURL)
	if former, err := operator.GetTenant(ctx, Tenant); err == nil {
		c.policy.Officers = former.Policy.Officers
	}
	if err := c.rack.Approved(ctx)(operator.PutPolicy(ctx, Tenant, c.policy)); err != nil {
		return err
	}
	for destination, webhook := range webhooks {
		if err := c.rack.Approved(ctx)(operator.PutWebhook(ctx, Tenant, destination, webhook)); err != nil {
			return err
		}
	}
	return nil
}

const commonSettings = `listen = %q
nodes = [%s]
secret_file = %q
company = "ACME"
help = "the person who ran make run"
`

const portalSettings = `url = %q
credentials = %q
webhook_secret_file = "webhook.secret"
enrol_with_password = true
change_expired_passwords = true
passkey_is_enough = true
`

func (c *Company) startPortal(ctx context.Context, address, tables string) error {
	key, err := c.rack.IssueClient(ctx, firmwaresim.Frontend, Tenant, "portal")
	if err != nil {
		return err
	}
	if c.frontend, err = c.rack.Client(key); err != nil {
		return err
	}
	c.stops = append(c.stops, c.frontend.Close)
	return c.startConnector(ctx, "portal", address, fmt.Sprintf(portalSettings, c.portalURL, key.Dir)+tables)
}

// startConnector adds the address, the nodes and a secret to the settings.
func (c *Company) startConnector(ctx context.Context, name, address, settings string) error {
	var nodes []string
	for _, chassis := range c.rack.Chassis {
		nodes = append(nodes, strconv.Quote(chassis.APIAddr()))
	}
	if _, err := c.keepSecret(name+".secret", rand.Text()+rand.Text()); err != nil {
		return err
	}
	common := fmt.Sprintf(commonSettings, address, strings.Join(nodes, ", "), name+".secret")
	if err := c.writeFile(name+".toml", common+settings); err != nil {
		return err
	}
	stop, err := c.rack.Serve(ctx, address, c.path(name+".log"), "connect", name, "--config", c.path(name+".toml"))
	if err == nil {
		c.stops = append(c.stops, stop)
	}
	return err
}

// choosePort keeps the port of the last run if it is free: a browser keeps the app's key for one origin.
func (c *Company) choosePort(file string) (string, error) {
	former, _ := os.ReadFile(c.path(file))
	if port, _ := strconv.Atoi(string(former)); port > 0 {
		if free, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			return strconv.Itoa(port), free.Close()
		}
	}
	ports, err := firmwaresim.ChoosePorts(1)
	if err != nil {
		return "", err
	}
	port := strconv.Itoa(ports[0])
	return port, c.writeFile(file, port)
}

// PrintInstructions prints the users' passwords, and the first four steps of the tour.
func (c *Company) PrintInstructions(ctx context.Context, w io.Writer) error {
	first := people[0].login
	invitation, err := c.inviteNewcomer(ctx, first)
	if err != nil {
		return fmt.Errorf("inviting %s: %w", first, err)
	}

	fmt.Fprintln(w, "Begin here. These users have initial passwords, and enrol when they first sign in:")
	for _, p := range people {
		fmt.Fprintf(w, "- %-5s %s\n", p.login, c.passwords[p.login])
	}

	fmt.Fprintf(w, "1. The app, as %s's phone (a real phone can't reach localhost): %s/key/%s\n", first, c.portalURL, invitation)
	fmt.Fprintf(w, "2. The wiki, in a private window, as %s: %s/\n", first, c.wikiURL)
	fmt.Fprintf(w, "3. My account, in the same window:        %s/\n", c.portalURL)
	return c.printDeskInstructions(ctx, w)
}

// inviteNewcomer returns the fragment of an invitation's link. It is empty if the person has had a factor.
func (c *Company) inviteNewcomer(ctx context.Context, login string) (fragment string, _ error) {
	account, err := c.frontend.PutAccount(ctx, login, wire.NewAccount{})
	if err != nil || account.HadFactor {
		return "", err
	}
	answer, err := c.frontend.Invite(ctx, login, wire.NewInvitation{})
	if err != nil {
		return "", err
	}
	return "#" + url.Values{"account": {login}, "token": {answer.Issued.Invitation.Reveal()}}.Encode(), nil
}

func (c *Company) path(name string) string { return filepath.Join(c.dir, name) }

func (c *Company) writeFile(name, text string) error {
	return os.WriteFile(c.path(name), []byte(text), 0o600)
}

// keepSecret returns the secret that an earlier run has written to a file, or else writes the new one.
func (c *Company) keepSecret(name, fresh string) (string, error) {
	former, err := os.ReadFile(c.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return fresh, c.writeFile(name, fresh)
	}
	return string(former), err
}

func newWebhookSecret() wire.Secret {
	return wire.NewSecret("whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text())))
}

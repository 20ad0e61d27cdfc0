package connect

import (
	"context"
	_ "embed"
	"fmt"
	"net"
	"net/netip"
	"regexp"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/radius"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/directory"
)

//go:embed radius.example.toml
var radiusExample string

// RADIUS answers RADIUS for VPN gateways and older clients.
var RADIUS = Connector{
	Name: "radius", Example: radiusExample, open: openRadius,
	Short: "Answer RADIUS, for VPN gateways and older clients",
	Long: `Runs a RADIUS server (UDP, PAP). User-Name is the account. The configuration says what User-Password has: a code
or an app password, the password with a code at its end, or the password alone: then the server asks for the code. With
a table [ldap], the server checks the password first. Without it, the gateway has to.

While the server can't reach the cluster or the directory, or the cluster refuses its key, it doesn't answer. Each request
must have a Message-Authenticator, unless its gateway has require_message_authenticator = false.`,
}

func openRadius(s *service, path string) (func(context.Context) error, error) {
	cfg, err := readRadiusConfig(path)
	if err != nil {
		return nil, err
	}
	s.onClose(cfg.destroySecrets)
	if err := s.createClusterClient(cfg.serviceConfig, (*client.Client).CanVerify); err != nil {
		return nil, err
	}
	var people radius.Directory
	if cfg.directory != nil {
		s.addHealthCheck("directory", cfg.directory.Ready)
		people = ldapForRadius{cfg.directory, s.cluster}
	}
	server, err := radius.New(radius.Config{
		Cluster: s.cluster, Clients: cfg.clients, Directory: people, Log: s.log, Count: func(outcome string) { s.countRequests(outcome, 1) },
	})
	return func(ctx context.Context) error { return serveRadius(ctx, server, cfg.listen, s.log) }, err
}

func serveRadius(ctx context.Context, server *radius.Server, addresses []netip.AddrPort, log hclog.Logger) error {
	var conns []*net.UDPConn
	for _, address := range addresses {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
		if err != nil {
			return fmt.Errorf("listening for RADIUS: %w", err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, conn := range conns {
		log.Info("listening", "address", conn.LocalAddr().String())
		group.Go(func() error { return server.Serve(ctx, conn) })
	}
	return group.Wait()
}

// radiusConfig is the TOML file of `strongroom connect radius`; see radius.example.toml.
type radiusConfig struct {
	serviceConfig
	listen    []netip.AddrPort
	directory *directory.Directory // nil without [ldap]
	clients   []radius.Client
}

// maxSharedSecret bounds a RADIUS secret in bytes: no client takes a longer one.
const maxSharedSecret = 253

// serviceIDPattern is what the API takes as the id of a service.
var serviceIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

func (c *radiusConfig) destroySecrets() {
	for _, k := range c.clients {
		k.Secret.Destroy()
	}
}

// readRadiusConfig reads the file and the secrets that it names, and reports everything that is wrong.
func readRadiusConfig(path string) (*radiusConfig, error) {
	k, err := config.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("%w; `strongroom connect radius example` prints one to start from", err)
	}
	c := &radiusConfig{}
	t := newTable(path, k, "listen", "listen_accounting", "metrics_listen", "nodes", "credentials", "ldap", "clients")
	c.MetricsListen = t.text("metrics_listen")
	for _, key := range []string{"listen", "listen_accounting"} {
		if address, err := netip.ParseAddrPort(t.rawText(key)); err == nil {
			c.listen = append(c.listen, address)
		} else if key == "listen" || k.Exists(key) {
			t.problem(`%s: must be an IP address and a port in quotes, such as "192.0.2.10:1812"`, key)
		}
	}
	if c.Nodes, err = NodeAddresses(t.rawList("nodes")); err != nil || len(c.Nodes) == 0 {
		t.problem("nodes: must be a list of HOST:PORT in quotes")
	}
	if c.Credentials = config.Beside(path, t.rawText("credentials")); c.Credentials == "" {
		t.problem("credentials: is needed, a directory")
	}
	if k.Exists("ldap") {
		c.directory = readDirectory(t)
	}
	for _, gateway := range t.tables("clients", radiusClientKeys...) {
		c.clients = append(c.clients, readRadiusClient(gateway, k.Exists("ldap")))
	}
	if !k.Exists("clients") {
		t.problem("clients: at least one table [[clients]] is needed")
	}
	if len(*t.problems) > 0 {
		c.destroySecrets()
		return nil, &config.Error{Path: path, Problems: *t.problems}
	}
	return c, nil
}

var radiusClientKeys = []string{
	"network", "secret_file", "service", "accepts", "gateway_checks_password", "code_digits", "require_message_authenticator",
	"strip_domains", "lower_case", "class", "filter_id", "groups", "acknowledge_accounting",
}

func readRadiusClient(t table, hasDirectory bool) radius.Client {
	before := len(*t.problems)
	c := radius.Client{
		ChecksPassword: t.boolean("gateway_checks_password", false),
		CodeDigits:     t.number("code_digits"),
		AllowUnsigned:  !t.boolean("require_message_authenticator", true),
		StripDomains:   t.list("strip_domains"),
		LowerCase:      t.boolean("lower_case", false),
		Attributes:     readAttributes(t),
		Accounting:     t.boolean("acknowledge_accounting", false),
	}
	for _, f := range t.rawList("accepts") {
		c.Accepts = append(c.Accepts, radius.Form(f))
	}
	if len(c.Accepts) == 0 {
		t.problem(`accepts: must be a list in quotes, such as ["code", "app_password"]`)
	}
	var err error
	if c.Network, err = netip.ParsePrefix(t.rawText("network")); err != nil {
		t.problem(`network: must be CIDR in quotes, such as "192.0.2.0/24"`)
	}
	if c.Service = t.rawText("service"); !serviceIDPattern.MatchString(c.Service) {
		t.problem("service: must be in quotes and match %v", serviceIDPattern)
	}
	for _, group := range t.tables("groups", "dn", "class", "filter_id") {
		name, err := directory.NormalDN(group.rawText("dn"))
		if err != nil {
			group.problem("dn: %w", err)
		}
		c.Groups = append(c.Groups, radius.Group{Name: name, Attributes: readAttributes(group)})
	}
	if len(c.Groups) > 0 && !hasDirectory {
		t.problem("groups: need the table [ldap]")
	}
	c.Secret = t.secret("secret_file", "the secret shared with the client", radius.MinSecret, maxSharedSecret)
	if len(*t.problems) == before {
		t.report(c.Validate())
	}
	return c
}

func readAttributes(t table) radius.Attributes {
	return radius.Attributes{Class: t.text("class"), FilterID: t.text("filter_id")}
}

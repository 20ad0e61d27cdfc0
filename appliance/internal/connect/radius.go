package connect

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/knadh/koanf/v2"

	"strongroom.internal/api/radius"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/term"
)

//go:embed radius.example.toml
var radiusExample string

// RADIUS answers RADIUS for VPN gateways and older clients.
var RADIUS = Connector{
	Name: "radius", Example: radiusExample, Run: serveRadius,
	Short: "Answer RADIUS, for VPN gateways and older clients",
	Long: `Runs a RADIUS server (UDP, PAP). User-Name is the account. The configuration says what User-Password has: a code
or an app password. If the gateway checks the password itself, it can also be the password with a code at its end, or
the password alone: then the server asks for the code.

While the server can't reach the cluster, it doesn't answer. Each request must have a Message-Authenticator.`,
}

func serveRadius(ctx context.Context, path string, log hclog.Logger) error {
	cfg, err := readRadiusConfig(path)
	if err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	defer cfg.destroy()
	cluster, err := cfg.renewingClient(ctx, log)
	if err != nil {
		return err
	}
	defer cluster.Close()
	server, err := radius.New(radius.Config{Cluster: cluster, Clients: cfg.clients, Log: log})
	if err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(cfg.listen))
	if err != nil {
		return fmt.Errorf("listening for RADIUS: %w", err)
	}
	log.Info("listening", "address", conn.LocalAddr().String())
	return server.Serve(ctx, conn)
}

// radiusConfig is the TOML file of `strongroom connect radius`; see radius.example.toml.
type radiusConfig struct {
	ClientConfig
	listen  netip.AddrPort
	clients []radius.Client
}

// maxSharedSecret bounds a RADIUS secret in bytes: no client takes a longer one.
const maxSharedSecret = 253

// serviceID is what the API takes as the id of a service.
var serviceID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

func (c *radiusConfig) destroy() {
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
	problems := unknownKeys(k, "listen", "nodes", "credentials", "clients")
	if c.listen, err = netip.ParseAddrPort(stringAt(k, "listen")); err != nil {
		problems = append(problems, errors.New("listen: must be an IP address and a port in quotes, such as "+
			"\"192.0.2.10:1812\""))
	}
	list, _ := k.Get("nodes").([]any)
	for _, n := range list {
		s, _ := n.(string)
		c.Nodes = append(c.Nodes, s)
	}
	if c.Nodes, err = NodeAddresses(c.Nodes); err != nil || len(c.Nodes) == 0 || slices.Contains(c.Nodes, "") {
		problems = append(problems, errors.New("nodes: must be a list of HOST:PORT in quotes"))
	}
	if c.Credentials = config.Beside(path, stringAt(k, "credentials")); c.Credentials == "" {
		problems = append(problems, errors.New("credentials: is needed, a directory"))
	}
	tables := k.Slices("clients")
	if len(tables) == 0 {
		problems = append(problems, errors.New("clients: at least one table [[clients]] is needed"))
	}
	for i, table := range tables {
		one, wrong := readRadiusClient(path, table)
		for _, err := range wrong {
			problems = append(problems, fmt.Errorf("clients, number %d: %w", i+1, err))
		}
		c.clients = append(c.clients, one)
	}
	if len(problems) > 0 {
		c.destroy()
		return nil, &config.Error{Path: path, Problems: problems}
	}
	return c, nil
}

func readRadiusClient(path string, table *koanf.Koanf) (c radius.Client, problems []error) {
	problems = unknownKeys(table, "network", "secret_file", "service", "accepts")
	forms, _ := table.Get("accepts").([]any)
	for _, f := range forms {
		s, _ := f.(string)
		c.Accepts = append(c.Accepts, radius.Form(s))
	}
	if len(c.Accepts) == 0 {
		problems = append(problems, errors.New(`accepts: must be a list in quotes, such as ["code", "app_password"]`))
	}
	var err error
	if c.Network, err = netip.ParsePrefix(stringAt(table, "network")); err != nil {
		problems = append(problems, errors.New("network: must be CIDR in quotes, such as \"192.0.2.0/24\""))
	}
	if c.Service = stringAt(table, "service"); !serviceID.MatchString(c.Service) {
		problems = append(problems, fmt.Errorf("service: must be in quotes and match %v", serviceID))
	}
	secret := config.Beside(path, stringAt(table, "secret_file"))
	if secret == "" {
		return c, append(problems, errors.New("secret_file: is needed"))
	}
	if c.Secret, err = config.ReadSecret(secret, "the secret shared with the client", radius.MinSecret,
		maxSharedSecret); err != nil {
		problems = append(problems, fmt.Errorf("secret_file: %w", err))
	}
	if len(problems) == 0 {
		if err := c.Validate(); err != nil {
			problems = append(problems, err)
		}
	}
	return c, problems
}

// unknownKeys refuses what is misspelt: a bound that is misspelt is none.
func unknownKeys(k *koanf.Koanf, known ...string) (problems []error) {
	for _, key := range slices.Sorted(slices.Values(k.Keys())) {
		if !slices.Contains(known, key) {
			problems = append(problems, fmt.Errorf("%q: no such key; there are %v", key, known))
		}
	}
	return problems
}

// stringAt gives what is a string, and nothing for what isn't.
func stringAt(k *koanf.Koanf, key string) string {
	s, _ := k.Get(key).(string)
	return s
}

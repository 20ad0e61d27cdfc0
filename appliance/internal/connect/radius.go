package connect

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

//go:embed radius.example.toml
var radiusExample string

// RADIUS answers RADIUS for VPN gateways and older clients.
var RADIUS = Connector{
	Name: "radius", Role: "verifier", Example: radiusExample, open: openRadius,
	Short: "Answer RADIUS, for VPN gateways and older clients",
	Long: `Runs a RADIUS server (UDP, PAP). User-Name is the account. The configuration says what User-Password contains: a code
or an app password, the password with a code at its end, or the password alone: then the server asks for the code. With
an [ldap] section, the server checks the password first. Without it, the gateway has to, and
gateway_checks_password has to say so.

While the server can't reach the cluster or the directory, or the cluster rejects its key, it doesn't answer. Each request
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
		people = ldapForRadius{Directory: cfg.directory, cluster: s.cluster}
	}
	var stripDomains []string
	for _, gateway := range cfg.clients {
		stripDomains = append(stripDomains, gateway.StripDomains...)
		application := cfg.applications[gateway.Network]
		s.access.applications = append(s.access.applications, application)
		if application.PasswordChecker != access.CheckedByConnector {
			s.uncheckedPeers = append(s.uncheckedPeers, fmt.Sprintf("that %q checks the password", gateway.Service))
		}
	}
	s.useDirectory(cfg.directory, stripDomains...)
	if cfg.directory != nil && !slices.ContainsFunc(cfg.clients, canSignInWithLookup) {
		cfg.directory.ExpectPasswords()
	}
	rules := accessForRadius{gate: s.openGateForCodes(), applications: cfg.applications, help: cfg.help}
	server, err := radius.New(radius.Config{
		Cluster: s.cluster, Clients: cfg.clients, Directory: people, Access: rules, Help: cfg.help, Log: s.log,
		Count: func(outcome string) { s.countRequests(outcome, 1) },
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

// radiusSettings is the TOML file of `strongroom connect radius`.
type radiusSettings struct {
	serviceConfig
	// The UDP address of the server. With `0.0.0.0`, it listens on all addresses of the machine. Limits: IP:PORT. Required.
	Listen string `toml:"listen" example:"\"192.0.2.10:1812\""`
	// A second address, for gateways that send accounting to a port of its own. Limits: IP:PORT.
	ListenAccounting *string `toml:"listen_accounting" example:"\"192.0.2.10:1813\""`
	// The support contact for rejected users. It follows "Ask". Default: `your help desk`. Limits: up to 100 bytes.
	Help string `toml:"help"`
	waiverSettings
	// The directory that checks passwords. Without it, the gateways have to check them.
	LDAP *ldapSettings `toml:"ldap"`
	// The gateways that may ask. Required.
	Clients []radiusClientSettings `toml:"clients"`
}

type radiusClientSettings struct {
	// The addresses of the gateway. If an address is in several networks, the narrowest one counts. Limits: CIDR. Required.
	Network string `toml:"network" example:"\"192.0.2.0/24\""`
	// The file with the shared secret. Limits: one line of 16 to 253 bytes, mode 600. Required.
	SecretFile string `toml:"secret_file" path:""`
	serviceSettings
	// What users may type as their password. Limits: `challenge`, `password_and_code`, `code` or `app_password`; the last can be
	// combined with `code` or with `password_and_code`. Required.
	Accepts []string `toml:"accepts" example:"[\"code\", \"app_password\"]"`
	// The gateway rejects a wrong password itself. The directory then only looks users up. Limits: needed
	// for `challenge` and `password_and_code` without `ldap`.
	GatewayChecksPassword bool `toml:"gateway_checks_password"`
	// With `password_and_code` and a directory: the length of a code that follows the password without a comma. Default: 6.
	// Limits: 6, 7 or 8.
	CodeDigits int `toml:"code_digits"`
	// A request without a Message-Authenticator gets no answer. Older gateways send none.
	RequireMessageAuthenticator bool `toml:"require_message_authenticator" default:"true"`
	nameSettings
	radiusAttributeSettings
	// The groups whose members may use the gateway, by distinguished name or id. Default: everyone. Limits: needs `ldap`.
	AllowedGroups []string `toml:"allowed_groups" example:"[\"cn=vpn,ou=groups,dc=acme,dc=example\"]"`
	// The gateway puts the user's IP address into Calling-Station-Id, and they can't choose it. Otherwise, rules treat it as unknown.
	SendsAddress bool `toml:"sends_address"`
	// The first of these groups that contains the user replaces the gateway's `class` and `filter_id`. Limits: needs
	// `ldap`.
	Groups []radiusGroupSettings `toml:"groups"`
	// Sends the names of all of a user's groups. A user whose groups don't fit into an answer is rejected. Limits: needs `ldap`.
	SendGroups *radiusGroupListSettings `toml:"send_groups"`
	// How the gateway encodes names and passwords. Default: `utf-8`. Limits: `utf-8`, `latin-1` or `utf-8-or-latin-1`.
	Encoding string `toml:"encoding"`
	// Accounting requests are answered, and not recorded. Some gateways disconnect users otherwise.
	AcknowledgeAccounting bool `toml:"acknowledge_accounting"`
}

type radiusGroupSettings struct {
	// The distinguished name or the id of the group. Required.
	DN string `toml:"dn" example:"\"cn=admins,ou=groups,dc=acme,dc=example\""`
	// True: the attributes restrict, so distribution lists count. False: they give rights, so lists and a missing group are skipped.
	// Default: users are rejected in both cases.
	Restricts *bool `toml:"restricts"`
	radiusAttributeSettings
}

type radiusAttributeSettings struct {
	// The attribute Class of an Access-Accept. Limits: up to 253 bytes.
	Class string `toml:"class"`
	// The attribute Filter-Id of an Access-Accept. Limits: up to 253 bytes.
	FilterID string `toml:"filter_id"`
}

// radiusConfig is what the settings and their files say, after all checks.
type radiusConfig struct {
	serviceConfig
	listen    []netip.AddrPort
	directory *directory.Directory // nil without [ldap]
	clients   []radius.Client

	applications map[netip.Prefix]access.Application // by the network of each of clients
	help         string
}

// maxSharedSecret bounds a RADIUS secret in bytes: no client takes a longer one.
const maxSharedSecret = 253

func (c *radiusConfig) destroySecrets() {
	for _, k := range c.clients {
		k.Secret.Destroy()
	}
}

// readRadiusConfig reads the file and the secrets that it names, and reports everything that is wrong.
func readRadiusConfig(path string) (*radiusConfig, error) {
	var s radiusSettings
	report, err := decodeSettings("radius", path, &s)
	if err != nil {
		return nil, err
	}
	s.normaliseNodes(report)
	if s.Credentials == "" {
		report.Addf("credentials: is needed, a directory")
	}
	c := &radiusConfig{serviceConfig: s.serviceConfig, directory: s.LDAP.newDirectory(report)}
	c.addListenAddress(report, "listen", s.Listen)
	if s.ListenAccounting != nil {
		c.addListenAddress(report, "listen_accounting", *s.ListenAccounting)
	}
	if c.help = cmp.Or(s.Help, "your help desk"); len(c.help) > maxRadiusHelp || strings.ContainsFunc(c.help, unicode.IsControl) {
		report.Addf("help: must be one line of up to %d bytes", maxRadiusHelp)
	}
	c.applications = map[netip.Prefix]access.Application{}
	waiverGroup := s.readWaiverGroup(report, s.LDAP)
	for i, gateway := range s.Clients {
		c.clients = append(c.clients, gateway.newClient(report.Item("clients", i), s.LDAP != nil))
		application := gateway.newApplication(report.Item("clients", i), c.clients[i], s.LDAP != nil)
		application.WaiverGroup = waiverGroup
		c.applications[c.clients[i].Network] = application
	}
	if len(s.Clients) == 0 {
		report.Addf("clients: at least one table [[clients]] is needed")
	}
	if err := report.Err(); err != nil {
		c.destroySecrets()
		return nil, err
	}
	return c, nil
}

func (c *radiusConfig) addListenAddress(report config.Report, key, text string) {
	address, err := netip.ParseAddrPort(text)
	if err != nil {
		report.Addf(`%s: must be an IP address and a port in quotes, such as "192.0.2.10:1812"`, key)
	}
	c.listen = append(c.listen, address)
}

func (s radiusClientSettings) newClient(report config.Report, hasDirectory bool) radius.Client {
	before := report.Count()
	c := radius.Client{
		Service:        s.Service,
		ChecksPassword: s.GatewayChecksPassword,
		CodeDigits:     s.CodeDigits,
		AllowUnsigned:  !s.RequireMessageAuthenticator,
		NameRules:      typed.NameRules(s.nameSettings),
		Attributes:     radius.Attributes{Class: s.Class, FilterID: s.FilterID},
		Accounting:     s.AcknowledgeAccounting,
		GroupList:      s.SendGroups.newGroupList(report.Table("send_groups"), hasDirectory),
		Encoding:       radius.Encoding(s.Encoding),
	}
	for _, form := range s.Accepts {
		c.Accepts = append(c.Accepts, radius.Form(form))
	}
	if len(c.Accepts) == 0 {
		report.Addf(`accepts: must be a list in quotes, such as ["code", "app_password"]`)
	}
	var err error
	if c.Network, err = netip.ParsePrefix(s.Network); err != nil {
		report.Addf(`network: must be CIDR in quotes, such as "192.0.2.0/24"`)
	}
	report.Add(s.checkService())
	for i, group := range s.Groups {
		name, err := directory.NormalGroup(group.DN)
		if err != nil {
			report.Item("groups", i).Addf("dn: %w", err)
		}
		c.Groups = append(c.Groups, radius.Group{Name: name, Attributes: radius.Attributes{Class: group.Class, FilterID: group.FilterID}})
	}
	if len(c.Groups) > 0 && !hasDirectory {
		report.Addf("groups: need the table [ldap]")
	}
	c.Secret = secretFile{
		key: "secret_file", path: s.SecretFile, what: "the secret shared with the client", least: radius.MinSecret, most: maxSharedSecret,
	}.read(report)
	if report.Count() == before { // otherwise, Validate would repeat those problems
		report.Add(cmp.Or(c.Validate(), c.RequirePasswordCheck(hasDirectory)))
	}
	return c
}

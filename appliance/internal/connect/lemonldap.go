package connect

import (
	"context"
	_ "embed"
	"fmt"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/lemonldap"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

//go:embed lemonldap.example.toml
var lemonLDAPExample string

// LemonLDAP is the second factor of a LemonLDAP::NG portal.
var LemonLDAP = Connector{
	Name: "lemonldap", Role: "verifier", Example: lemonLDAPExample, open: openLemonLDAP,
	Short: "Verify second factors for LemonLDAP::NG, for SAML, OpenID Connect and CAS",
	Long:  "Answers the REST second factor of a LemonLDAP::NG portal on the same machine. The name of the user is the account.",
}

// lemonLDAPSettings is the TOML file of `strongroom connect lemonldap`.
type lemonLDAPSettings struct {
	serviceConfig
	// The address on which the connector answers the portal. Keep the port below 1024. Otherwise, any user of the machine can listen
	// there while the connector is down. Limits: IP:PORT on loopback. Required.
	Listen string `toml:"listen"`
	// The file with the password in the portal's URLs. Limits: one line of 16 to 253 bytes, mode 600. Required.
	SecretFile string `toml:"secret_file" path:""`
	serviceSettings
	nameSettings
	// The portal sends the user's IP address in both calls, and they can't choose it.
	// Otherwise, rules take it for unknown.
	SendsAddress bool `toml:"sends_address"`
	// The directory in which names are looked up. With it, offboarded users are rejected at once, and so is anyone who
	// isn't in it.
	LDAP *ldapSettings `toml:"ldap"`
}

func openLemonLDAP(s *service, path string) (func(context.Context) error, error) {
	var cfg lemonLDAPSettings
	report, err := config.Decode(path, &cfg)
	if err != nil {
		return nil, err
	}
	people, names := cfg.LDAP.newDirectory(report), typed.NameRules(cfg.nameSettings)
	report.Add(names.CheckDomains())
	if err := report.Err(); err != nil {
		return nil, err
	}
	if err := cfg.checkService(); err != nil {
		return nil, err
	}
	secret, err := config.ReadConnectorSecret(cfg.SecretFile, "the secret shared with the portal", radius.MinSecret, maxSharedSecret)
	if err != nil {
		return nil, fmt.Errorf("secret_file: %w", err)
	}
	defer secret.Destroy()
	if err := s.createClusterClient(cfg.serviceConfig, (*client.Client).CanVerify); err != nil {
		return nil, err
	}
	if err := checkLoopback(cfg.Listen); err != nil {
		return nil, err
	}
	handler := &lemonldap.Handler{Cluster: s.cluster, Secret: wire.NewSecret(string(secret.Reveal())), Service: cfg.Service, Log: s.log}
	s.useDirectory(people)
	s.names = names
	application := access.DescribeService(cfg.Service, cfg.SendsAddress)
	s.access.applications = []access.Application{application}
	gate := s.openGateForCodes()
	handler.Access = accessForLemonLDAP{gate, application}
	handler.Directory = namesForLemonLDAP{gate, names}

	loopback := &listener{address: cfg.Listen}
	return func(ctx context.Context) error { return loopback.serve(ctx, s, handler) }, nil
}

// namesForLemonLDAP is a lemonldap.Directory.
type namesForLemonLDAP struct {
	gate  *access.Gate
	rules typed.NameRules
}

func (d namesForLemonLDAP) Find(ctx context.Context, name string) (lemonldap.Person, error) {
	person, account, err := d.gate.FindAccount(ctx, name, d.rules)
	if refusal := directory.RefusalOf(err); refusal != "" {
		return lemonldap.Person{Login: person.Login, Refused: string(refusal)}, nil
	}
	return lemonldap.Person{Account: account, Login: person.Login, Entry: person, IsListed: person.DN != ""}, err
}

// accessForLemonLDAP is a lemonldap.Access.
type accessForLemonLDAP struct {
	gate        *access.Gate
	application access.Application
}

func (a accessForLemonLDAP) Admit(
	ctx context.Context, person lemonldap.Person, address string,
) (context.Context, string, error) {
	list, err := a.gate.FetchRules(ctx)
	if err != nil {
		return ctx, "", err
	}

	entry, _ := person.Entry.(directory.Person) // there is none without [ldap]
	request := access.Request{Application: a.application, Person: entry, Address: access.ParseAddress(address)}
	ctx, refusal, err := a.gate.Admit(ctx, list, request, person.Account)
	return ctx, refusal.Reason, err
}

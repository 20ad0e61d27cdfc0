package connect

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/lemonldap"
	"strongroom.internal/api/radius"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/term"
)

//go:embed lemonldap.example.toml
var lemonLDAPExample string

// LemonLDAP is the second factor of a LemonLDAP::NG portal.
var LemonLDAP = Connector{
	Name: "lemonldap", Example: lemonLDAPExample, Run: serveLemonLDAP,
	Short: "Be the second factor of LemonLDAP::NG, for SAML, OpenID Connect and CAS",
	Long:  "Answers the REST second factor of a LemonLDAP::NG portal on the same machine. The name of the user is the account.",
}

func serveLemonLDAP(ctx context.Context, path string, log hclog.Logger) error {
	var cfg struct {
		ClientConfig
		Listen     string `toml:"listen"`
		SecretFile string `toml:"secret_file" path:""`
		Service    string `toml:"service"`
	}
	if err := config.ReadInto(path, &cfg); err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	if !serviceID.MatchString(cfg.Service) {
		return term.WithExit(term.ExitConfig, fmt.Errorf("service: must match %v", serviceID))
	}
	secret, err := config.ReadSecret(cfg.SecretFile, "the secret shared with the portal", radius.MinSecret, maxSharedSecret)
	if err != nil {
		return term.WithExit(term.ExitConfig, fmt.Errorf("secret_file: %w", err))
	}
	defer secret.Destroy()
	cluster, err := cfg.renewingClient(ctx, log)
	if err != nil {
		return err
	}
	defer cluster.Close()
	listener, err := ListenLoopback(cfg.Listen)
	if err != nil {
		return err
	}
	log.Info("listening", "address", listener.Addr().String())
	return ServeHTTP(ctx, listener, &lemonldap.Handler{
		Cluster: cluster, Secret: wire.NewSecret(string(secret.Reveal())), Service: cfg.Service, Log: log,
	})
}

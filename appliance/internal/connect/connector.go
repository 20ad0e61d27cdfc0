// Package connect runs the connectors as services: RADIUS, LemonLDAP::NG and the feed of a SIEM. It reads their configurations,
// and keeps their client keys renewed. The protocols are in the packages under api.
package connect

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/term"
)

// Connector is a service between other software and the cluster. For the cluster, it is a client like any other.
type Connector struct {
	Name, Short, Long string
	Example           string // of its configuration
	Run               func(ctx context.Context, configPath string, log hclog.Logger) error
}

// ClientConfig is the client's TOML file.
type ClientConfig struct {
	Nodes       []string `toml:"nodes"`               // API addresses, host:port, best first
	Credentials string   `toml:"credentials" path:""` // folder with cert.pem, key.pem and authority.pem
}

// renewingClient makes the client of a connector, and renews its key until ctx ends.
func (c ClientConfig) renewingClient(ctx context.Context, log hclog.Logger) (*client.Client, error) {
	if c.Credentials == "" {
		return nil, term.WithExit(term.ExitConfig, errors.New("credentials: is needed, a folder"))
	}
	folder := client.Folder(c.Credentials)
	credentials, err := folder.TLS()
	if err != nil {
		return nil, term.WithExit(term.ExitConfig, err)
	}
	cluster, err := client.New(client.Config{Nodes: c.Nodes, TLS: credentials})
	if err != nil {
		return nil, term.WithExit(term.ExitConfig, err)
	}
	go folder.KeepRenewed(ctx, cluster, func(err error) {
		log.Error("the key of this connector is not renewed; it ends seven days after it was made", "error", err)
	})
	return cluster, nil
}

// NodeAddresses turns https://HOST:PORT and HOST:PORT into HOST:PORT.
func NodeAddresses(peers []string) ([]string, error) {
	var nodes []string
	for _, p := range peers {
		address := p
		if strings.Contains(p, "://") {
			u, err := url.Parse(p)
			if err != nil || u.Scheme != "https" || u.Path != "" && u.Path != "/" || u.User != nil || u.RawQuery != "" {
				return nil, fmt.Errorf("%q is not https://HOST:PORT", p)
			}
			address = u.Host
		}
		nodes = append(nodes, address)
	}
	return nodes, nil
}

package connect

import (
	"bytes"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// decodeSettings reads a connector's file into a struct; see config.Decode.
func decodeSettings(connector, path string, into any) (config.Report, error) {
	report, err := config.Decode(path, into)
	if err != nil {
		return report, fmt.Errorf("%w; `strongroom connect %s example` prints one to start from", err, connector)
	}
	return report, nil
}

// normaliseNodes turns the URLs among the nodes into HOST:PORT.
func (c *ClientConfig) normaliseNodes(report config.Report) {
	nodes, err := NodeAddresses(c.Nodes)
	if err != nil || len(nodes) == 0 || slices.Contains(c.Nodes, "") {
		report.Addf("nodes: must be a list of HOST:PORT in quotes")
	}
	c.Nodes = nodes
}

type serviceSettings struct {
	// The name that trusted devices show to their owner. App passwords can be bound to it. Limits: 1 to 64 letters, digits, dots,
	// hyphens and underscores. Required.
	Service string `toml:"service"`
}

// serviceIDPattern is what the API takes as the id of a service.
var serviceIDPattern = text.NewPattern(`^[A-Za-z0-9._-]{1,64}$`)

func (s serviceSettings) checkService() error {
	if !serviceIDPattern.MatchString(s.Service) {
		return fmt.Errorf("service: must be in quotes and match %v", serviceIDPattern)
	}
	return nil
}

// nameSettings say how a name that was typed becomes that of an account.
type nameSettings struct {
	// Domains that are removed from names, so that `ACME\ann` and `ann@acme.example` become `ann`.
	StripDomains []string `toml:"strip_domains" example:"[\"ACME\", \"acme.example\"]"`
	// Names are put into lower case.
	LowerCase bool `toml:"lower_case"`
}

// secretFile is a setting that names a file with a secret of one line.
type secretFile struct {
	key, path   string
	what        string // names the secret in messages
	least, most int    // bytes
}

// read returns the secret in the file, or nil after reporting a problem.
func (f secretFile) read(report config.Report) *hsm.Secret {
	if f.path == "" {
		report.Addf("%s: is needed", f.key)
		return nil
	}
	secret, err := config.ReadConnectorSecret(f.path, f.what, f.least, f.most)
	if err != nil {
		report.Addf("%s: %w", f.key, err)
	}
	return secret
}

// readTrimmed is read for a secret that can't have spaces. Those around it come from an editor, and are left out.
func (f secretFile) readTrimmed(report config.Report) *hsm.Secret {
	secret := f.read(report)
	if secret == nil {
		return nil
	}
	defer secret.Destroy()
	word := bytes.TrimSpace(secret.Reveal())
	if len(word) < f.least {
		report.Addf("%s: must hold %d to %d bytes without the spaces around them, %s", f.key, f.least, f.most, f.what)
		return nil
	}
	return hsm.NewSecret(bytes.Clone(word))
}

// moveToWireSecret destroys a secret, and returns a copy. It is zero for nil.
func moveToWireSecret(secret *hsm.Secret) wire.Secret {
	if secret == nil {
		return wire.Secret{}
	}
	defer secret.Destroy()
	return wire.NewSecret(string(secret.Reveal()))
}

// checkLogPolicyFile reads the file of the setting log_policy_file, if there is one.
func checkLogPolicyFile(report config.Report, path string) {
	if path == "" {
		return
	}
	text, err := textfile.ReadPublic(path, textfile.Small)
	if err == nil {
		_, err = audit.ParsePolicy(text)
	}
	if err != nil {
		report.Addf("log_policy_file: %w; `strongroom audit policy` prints one", err)
	}
}

func stringOrEmpty(setting *string) string {
	if setting == nil {
		return ""
	}
	return *setting
}

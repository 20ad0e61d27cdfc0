package company

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/text"
)

// instance is one connector on one server.
type instance struct {
	*part
	server      server
	settings    table
	attachments attachments
	// sharedNames has the name in the company's file for each secret of [ldap] and [smtp], by this connector's copy.
	sharedNames map[string]string
	// groupIDs has the ids that settings has instead of distinguished names of [groups], by those names.
	groupIDs map[string]string

	state       serverState
	secrets     map[string]string // that it gets in this run, by their files
	isRefused   bool              // by the cluster: it may be in the hands of an attacker
	suspectedAs string            // a suspended client that it may be
	changes     []string
	keepsConfig bool
}

func (in *instance) String() string { return fmt.Sprintf("%s on %s", in.Name, in.server) }

func (in *instance) configPath() string { return resolvePath(in.state.Folder, in.configFile()) }

// readPresentSettings returns those that the server has.
func (in *instance) readPresentSettings() (table, error) {
	settings, err := config.ParseTOML([]byte(in.state.Config))
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", in, in.configPath(), err)
	}
	return withShortPaths(withoutEmpty(settings), in.state.Folder), nil
}

// withSettings returns the same connector on the same server with other settings, and without new files.
func (in *instance) withSettings(settings table) *instance {
	return &instance{part: in.part, server: in.server, state: in.state, settings: settings}
}

// keepsTable reports whether the server has a table of the settings already.
func (in *instance) keepsTable(key string) bool {
	present, err := in.readPresentSettings()
	wanted := withShortPaths(in.settings, in.state.Folder)
	return err == nil && len(describeDifferences(tableAt(present, key), tableAt(wanted, key))) == 0
}

// keepsServer reports whether the settings and the passwords for the directory or the mail server stay as they are.
func (in *instance) keepsServer(key string) bool {
	isReplaced := func(s setting) bool { return in.secrets[s.value] != "" }
	return in.keepsTable(key) && !slices.ContainsFunc(listSecrets(tableAt(in.settings, key)), isReplaced)
}

// lacksPassword reports whether a password is neither on the server nor given, as it can be in a plan.
func (in *instance) lacksPassword() bool {
	return slices.ContainsFunc(instances{in}.listSecrets(), func(c secretCopy) bool {
		return c.isPassword() && c.digest() == "" && in.secrets[c.value] == ""
	})
}

func (in *instance) describeConfigChanges() []string {
	present, err := in.readPresentSettings()
	switch {
	case in.state.Config == "":
		return []string{"write " + in.configPath()}
	case err != nil:
		return []string{"replace " + in.configPath() + ", which isn't valid TOML"}
	}
	return describeDifferences(present, withShortPaths(in.settings, in.state.Folder))
}

// findChanges sets in.changes. The caller knows those of the secrets, because they depend on other servers.
func (in *instance) findChanges(ofSecrets []string) {
	in.changes = in.describeConfigChanges()
	in.keepsConfig = len(in.changes) == 0
	in.changes = append(in.changes, ofSecrets...)
	for _, name := range in.state.MissingAttachments {
		in.changes = append(in.changes, "write "+name)
	}
	for _, key := range in.keys {
		if in.state.PublicKeys[key.setting] == nil {
			in.changes = append(in.changes, "make the key for the role "+key.role)
		}
	}
	if moduleOf(in.settings) != nil && in.state.TokenKeys.OwnFile == "" {
		in.changes = append(in.changes, "make the keys for ID tokens in its module")
	}
	if len(in.changes) == 0 && in.state.IsUnfinished {
		in.changes = append(in.changes, "finish what an earlier run has begun")
	}
	if in.state.Service == serviceDown {
		in.changes = append(in.changes, "start the service")
	} else if in.state.Service == serviceRunning && len(in.changes) > 0 {
		in.changes = append(in.changes, "restart the service")
	}
}

// losesEdits reports whether a configuration would be replaced that somebody has written or changed on the server.
func (in *instance) losesEdits() bool {
	return !in.keepsConfig && in.state.Config != "" && isEdited(in.state.Config)
}

// instances are in the order of parts, and then in that of their servers.
type instances []*instance

func (all instances) of(p *part) instances {
	return slices.DeleteFunc(slices.Clone(all), func(in *instance) bool { return in.part != p })
}

// listEntrances returns the connectors at which people sign in to applications.
func (all instances) listEntrances() instances {
	return slices.Concat(all.of(portalPart), all.of(radiusPart))
}

var notInClientNames = text.NewPattern(`[^a-z0-9._-]`)

// nameClient uses the server's name, so that a second server of a kind doesn't end the key of the first. Clones of one machine
// differ only in their addresses.
func (all instances) nameClient(in *instance) string {
	host := in.state.Hostname
	if slices.ContainsFunc(all.of(in.part), func(other *instance) bool { return other != in && other.state.Hostname == host }) {
		host = in.server.host()
	}
	return in.nameClientAt(host)
}

func (p *part) nameClientAt(host string) string {
	const maxName, digestLength = 64, 8
	name := p.Name + "-" + notInClientNames.ReplaceAllString(strings.ToLower(host), "-")
	if len(name) > maxName {
		return name[:maxName-digestLength] + digestOf(name)[:digestLength]
	}
	return name
}

package company

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/directory"
)

// try has the connector read its configuration, and ask the directory and the mail server.
func (x *installation) try(ctx context.Context) error {
	settings, err := x.withoutModule()
	if err != nil {
		return err
	}
	return x.withTrialConfig(settings, func(path string) error {
		trial, err := x.TryForSetup(ctx, path, x.request.Skips)
		for _, warning := range append(connect.Warnings(path), trial.Warnings...) { // they may explain a failure
			x.note("warning: %s", warning)
		}
		if err != nil {
			return withAdvice(err)
		}
		if key := stringAt(x.settings, "tls_key_file"); key != "" && x.folder.mayBeUnreadable(x.folder.pathOf(key)) {
			x.note("warning: the user strongroom-%s must be able to read %s", x.Name, key)
		}
		if receiver := stringAt(x.settings, "syslog"); receiver != "" {
			if err := reachAddress(ctx, receiver); err != nil {
				x.note("warning: the SIEM can't be reached, so its events will wait in the log: %v", err)
			}
		}
		if x.part == syncPart && !x.request.Skips.Directory {
			x.note("people in the directory who get an account: %d", trial.Members)
		}
		if len(x.keys) == 0 {
			return nil
		}
		return reachAnyNode(ctx, listAt[string](x.settings, "nodes"))
	})
}

// withTrialConfig writes the configuration to a temporary folder, with throwaway keys, and with the files that the server lacks.
func (x *installation) withTrialConfig(settings table, use func(path string) error) (err error) {
	if err := x.checkSecretsAreOwn(); err != nil {
		return err
	}

	scratch := &folder{uid: -1, gid: -1}
	if scratch.path, err = os.MkdirTemp("", "strongroom-trial-"); err != nil {
		return err
	}
	defer os.RemoveAll(scratch.path)
	if err := x.writeAttachments(scratch); err != nil {
		return err
	}
	settings = mergeTables(settings)
	for _, s := range listPaths(settings) {
		switch {
		case slices.ContainsFunc(x.keys, func(key partKey) bool { return key.setting == s.place }):
			err = x.makeTrialKey(scratch, s)
		case s.isSecret() && (x.request.Secrets[s.value] != "" || !x.folder.hasSecret(s.value)):
			err = x.writeNewSecret(scratch, s)
		case !s.isAttachment() || !scratch.has(s.value):
			s.set(x.folder.pathOf(s.value))
		}
		if err != nil {
			return err
		}
	}
	if err := scratch.writePublic(x.configFile(), []byte(formatTable(settings))); err != nil {
		return err
	}
	return use(scratch.pathOf(x.configFile()))
}

// makeTrialKey points a setting to a throwaway key. The trial reads what the real connector remembers of groups, so
// that both judge renamed and deleted ones alike.
func (x *installation) makeTrialKey(scratch *folder, s setting) error {
	own, trial := x.folder.pathOf(s.value), scratch.pathOf(s.key)
	s.set(s.key)

	if err := scratch.ensureKey(client.Folder(trial), x.Name, x.request.Authority); err != nil {
		return err
	}
	remembered := filepath.Join(own, directory.GroupsFile)
	if !x.folder.has(remembered) {
		return nil
	}
	return os.Symlink(remembered, filepath.Join(trial, directory.GroupsFile))
}

// checkSecretsAreOwn refuses a secret with an absolute path that the connector's user can't read. A trial runs as root,
// and would send it to an address of the company's file. A module's files go only to the module.
func (x *installation) checkSecretsAreOwn() error {
	for _, s := range listPaths(x.settings) {
		if secretKey.MatchString(s.key) && !s.isSecret() && !strings.HasPrefix(s.place, "oidc: module: ") {
			if err := x.folder.checkConnectorReads(s.value); err != nil {
				return &config.Error{Path: x.configFile(), Problems: []error{fmt.Errorf("%s: %w", s.place, err)}}
			}
		}
	}
	return nil
}

// dialTimeout bounds the test whether an address can be reached.
const dialTimeout = 3 * time.Second

func reachAddress(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// reachAnyNode only connects: the cluster may not know the connector's key yet.
func reachAnyNode(ctx context.Context, nodes []string) error {
	addresses, problems := connect.NodeAddresses(nodes)
	for _, address := range addresses {
		err := reachAddress(ctx, address)
		if err == nil {
			return nil
		}
		problems = errors.Join(problems, err)
	}
	return fmt.Errorf("this server reaches no node of the cluster; check its firewall and its name service:\n%w", problems)
}

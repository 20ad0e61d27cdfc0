package company

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect"
)

func (x *installation) publicKeyPath(name string) string {
	return filepath.Join(x.folder.pathOf(stringAt(tableAt(x.settings, "oidc"), "public_keys_dir")), name)
}

func isPublicKeyFile(name string) bool {
	return name == filepath.Base(name) && !strings.HasPrefix(name, ".") && strings.EqualFold(filepath.Ext(name), ".pem")
}

// withModuleConfig writes a temporary configuration that names the portal's real files.
func (x *installation) withModuleConfig(use func(path string) error) error {
	settings := pickKeys(x.settings, "secret_file", "oidc")
	for _, s := range listPaths(settings) {
		s.set(x.folder.pathOf(s.value))
	}
	return x.withTrialConfig(settings, use)
}

func (x *installation) inspectModule() (state tokenKeyState, _ error) {
	if lacksTokenKey(x.settings) {
		if x.request.Folder != "" {
			state.TPMProblem = "if folder is set, a TPM is used only if [portal.oidc.module] names one"
		} else if err := connect.CheckPortalTPM(connect.DefaultTPM); err != nil {
			state.TPMProblem = err.Error()
		}
	}
	if moduleOf(x.settings) == nil {
		return state, nil
	}
	entries, err := os.ReadDir(x.publicKeyPath(""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return state, err
	}
	state.PublicFiles = map[string]string{}
	for _, entry := range entries {
		if !isPublicKeyFile(entry.Name()) {
			continue
		}
		content, err := textfile.ReadPublic(x.publicKeyPath(entry.Name()), textfile.Small)
		if err != nil {
			return state, err
		}
		state.PublicFiles[entry.Name()] = strings.ToValidUTF8(string(content), "?") // PEM allows any text around it
	}
	err = x.withModuleConfig(func(path string) error {
		own, err := connect.FindPortalKeyFile(path)
		_, state.OwnFile = filepath.Split(own)
		return err
	})
	return state, err
}

// ensureModuleKey makes the portal's first key in its module, and lets the package's service use a TPM.
func (x *installation) ensureModuleKey(ctx context.Context) error {
	if moduleOf(x.settings) == nil {
		return nil
	}
	err := x.withModuleConfig(func(path string) error {
		if own, err := connect.FindPortalKeyFile(path); own != "" || err != nil {
			return err
		}
		key, err := connect.MakePortalKey(connect.PortalKeyRequest{Config: path, KeepExisting: true})
		if err == nil {
			x.note("the key for ID tokens is in %s, and signs from %s: %.0f tokens a second, for %d people in 10 minutes",
				key.Module, term.FormatTime(key.SignsFrom), key.TokensPerSecond, key.People)
		}
		return err
	})
	if err != nil || x.request.Folder != "" || stringAt(moduleOf(x.settings), "kind") != config.TPM {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(connect.PortalTPMDropInLink), 0o755); err != nil {
		return err
	}
	if err := os.Symlink(connect.PortalTPMDropIn, connect.PortalTPMDropInLink); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if service, err := x.findServiceState(ctx); err != nil || service == serviceUnmanaged {
		return err
	}
	_, err = x.units.runCommand(ctx, "daemon-reload")
	return err
}

// withoutModule returns settings for a trial, which makes no key in a module. A throwaway file takes its place.
func (x *installation) withoutModule() (table, error) {
	settings := mergeTables(x.settings)
	if moduleOf(settings) == nil {
		return settings, nil
	}
	if state, err := x.inspectModule(); err != nil || state.OwnFile != "" {
		return settings, err
	}
	oidc := tableAt(settings, "oidc")
	delete(oidc, "module")
	delete(oidc, "public_keys_dir")
	setDefault(oidc, "token_keys_file", tokenKeysFile)
	for _, client := range listAt[table](oidc, "clients") {
		if client["token_algorithm"] == "ES256" {
			delete(client, "token_algorithm")
		}
	}
	return settings, nil
}

func (x *installation) publish(context.Context) error {
	for name, content := range x.request.PublicKeys {
		if !isPublicKeyFile(name) || moduleOf(x.settings) == nil {
			return fmt.Errorf("%q is not a valid file for public_keys_dir", name)
		}
		if err := x.folder.writePublic(x.publicKeyPath(name), content); err != nil {
			return err
		}
	}
	return nil
}

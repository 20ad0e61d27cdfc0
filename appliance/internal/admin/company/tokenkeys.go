package company

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"strongroom.internal/appliance/internal/base/config"
)

// tokenKeyState is what a portal's server has for signing ID tokens in a module.
type tokenKeyState struct {
	// TPMProblem is empty if the portal could use the machine's TPM. It is only looked for while the settings name no key.
	TPMProblem  string
	PublicFiles map[string]string // those of public_keys_dir, by their names
	OwnFile     string            // the one whose keys the module has; empty: none
}

// tokenKeySettings are those of [oidc] that say where the keys are.
var tokenKeySettings = []string{"token_keys_file", "public_keys_dir", "module"}

func moduleOf(settings table) table { return tableAt(tableAt(settings, "oidc"), "module") }

func keyFileOf(settings table) string { return stringAt(tableAt(settings, "oidc"), "token_keys_file") }

func lacksTokenKey(settings table) bool {
	return tableAt(settings, "oidc") != nil && moduleOf(settings) == nil && keyFileOf(settings) == ""
}

func addModuleDefaults(settings table) {
	if module := moduleOf(settings); module != nil {
		setDefault(tableAt(settings, "oidc"), "public_keys_dir", "portal-keys")
		setDefault(module, "pin_file", "portal-module.pin")
	}
}

// chooseTokenKeys completes the portals' [oidc]. Applications must know a key before it signs, so a key that the portals have stays
// until the file ends it.
func (r *run) chooseTokenKeys(ctx context.Context) error {
	portals, present := r.instances.of(portalPart), table{}
	for _, in := range slices.Backward(portals) {
		settings, _ := in.readPresentSettings() // a configuration that can't be read has no key
		beforeInterim, _ := config.ParseTOML([]byte(in.state.Journal.TokenKeys))
		oidc := mergeTables(beforeInterim, tableAt(settings, "oidc"))
		present = mergeTables(present, pickKeys(oidc, tokenKeySettings...))
	}
	if len(present) == 0 && slices.ContainsFunc(portals, func(in *instance) bool { return lacksTokenKey(in.settings) }) {
		if err := checkAllHaveTPMs(portals); err != nil {
			return err
		}
		present = table{"module": table{"kind": config.TPM}}
	}
	if tableAt(r.tableOf(portalPart), "oidc")["token_keys_file"] == "" {
		delete(present, "token_keys_file")
	}
	for _, in := range portals {
		added := present
		if !lacksTokenKey(in.settings) {
			added = pickKeys(present, "token_keys_file")
		}
		if tableAt(in.settings, "oidc") == nil || keyFileOf(in.settings) != "" || len(added) == 0 {
			continue
		}
		if moduleOf(in.settings) != nil {
			r.Say(`%s keeps its key file. Once the module signs, set token_keys_file = "" in [portal.oidc]`, in)
		}
		in.settings["oidc"] = mergeTables(added, tableAt(in.settings, "oidc"))
		addModuleDefaults(in.settings)
		if _, err := r.send(ctx, in, request{Step: stepInspect}); err != nil {
			return err
		}
	}
	return nil
}

// checkAllHaveTPMs refuses to choose the first keys unless each portal has a TPM. Applications trust each portal's key, so
// one in a file would undo the gain.
func checkAllHaveTPMs(portals instances) error {
	for _, in := range portals {
		if problem := in.state.TokenKeys.TPMProblem; problem != "" {
			return fmt.Errorf("%s can't keep the key for ID tokens in a TPM: %s. Give it one, or name an HSM in "+
				"[portal.oidc.module]. To accept a file, whose thief can sign anybody in to any application, "+
				"set token_keys_file = %q in [portal.oidc]", in.server, problem, tokenKeysFile)
		}
	}
	return nil
}

// listSigners returns the portals that have a module, and that the cluster doesn't refuse.
func (all instances) listSigners() instances {
	return slices.DeleteFunc(all.of(portalPart), func(in *instance) bool { return moduleOf(in.settings) == nil || in.isRefused })
}

// listUnpublished returns the portals whose present keys a portal doesn't publish. Each one's own file is the original, so a key that
// operators have removed doesn't come back from a copy.
func (all instances) listUnpublished(at *instance) instances {
	return slices.DeleteFunc(all.listSigners(), func(other *instance) bool {
		keys := other.state.TokenKeys
		return other == at || keys.OwnFile != "" && keys.PublicFiles[keys.OwnFile] == at.state.TokenKeys.PublicFiles[keys.OwnFile]
	})
}

// describePublishing lists changes that need no restart.
func (r *run) describePublishing() (changes []string) {
	signers := r.instances.listSigners()
	for _, in := range signers {
		for _, other := range signers.listUnpublished(in) {
			changes = append(changes, fmt.Sprintf("%s: publish the keys for ID tokens of %s", in, other.server))
		}
		for _, name := range sortedKeys(in.state.TokenKeys.PublicFiles) {
			if !slices.ContainsFunc(signers, func(other *instance) bool { return other.state.TokenKeys.OwnFile == name }) {
				r.Say("warning: %s publishes %s, which no working portal of the file has. Unless it is a spare, remove it from public_keys_dir", in, name)
			}
		}
	}
	return changes
}

// publishTokenKeys comes before any portal starts with a new key.
func (r *run) publishTokenKeys(ctx context.Context) error {
	for _, in := range r.instances.listSigners() {
		files := attachments{}
		for _, other := range r.instances.listUnpublished(in) {
			keys := other.state.TokenKeys
			if keys.OwnFile != filepath.Base(keys.OwnFile) {
				return fmt.Errorf("%s didn't report a valid name for the file with its public keys", other)
			}
			files[keys.OwnFile] = []byte(keys.PublicFiles[keys.OwnFile])
		}
		if len(files) == 0 {
			continue
		}
		if _, err := r.send(ctx, in, request{Step: stepPublish, PublicKeys: files}); err != nil {
			return err
		}
	}
	return nil
}

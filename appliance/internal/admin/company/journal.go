package company

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"strongroom.internal/appliance/internal/base/config"
)

// journal is what a server remembers of an apply that hasn't finished there. It has no secret.
type journal struct {
	// Tenant and Staged, which is TOML, describe a connector that has its secrets, and perhaps no configuration yet.
	Tenant, Staged string
	// Secrets are the files that earlier or staged settings name. Each is deleted once no configuration names it.
	Secrets []string
	// IsClosed says that the connector has an interim. With IsPaused, that has stopped its service.
	IsClosed, IsPaused bool
	// TokenKeys has the portal's settings for ID tokens as TOML. An interim without clients lacks them.
	TokenKeys string
}

func (f *folder) readJournal(p *part) (j journal, _ error) {
	text, err := f.readText(p.stagedMark())
	if err != nil || text == "" {
		return j, err
	}
	if err := json.Unmarshal([]byte(text), &j); err != nil {
		return j, fmt.Errorf("%s is damaged; empty it: %w", f.pathOf(p.stagedMark()), err)
	}
	return j, nil
}

// updateJournal notes the secrets of the present and the requested settings, and stores the journal after a change.
func (x *installation) updateJournal(change func(j *journal, present table)) error {
	j, err := x.folder.readJournal(x.part)
	if err != nil {
		return err
	}
	text, err := x.folder.readText(x.configFile())
	if err != nil {
		return err
	}
	present, _ := config.ParseTOML([]byte(text)) // one that can't be read names no secret
	present = withShortPaths(present, x.folder.path)

	j.Secrets = slices.Concat(j.Secrets, listRemovableSecrets(present), listRemovableSecrets(x.settings))
	slices.Sort(j.Secrets)
	j.Secrets = slices.Compact(j.Secrets)
	change(&j, present)
	return x.folder.writePublic(x.stagedMark(), []byte(formatValue(j)))
}

// listRemovableSecrets leaves out the private keys for ID tokens and Web Push. Applications and devices know those, so
// new ones wouldn't undo a mistake.
func listRemovableSecrets(settings table) (files []string) {
	for _, s := range listSecrets(settings) {
		if s.key != "key_file" && s.key != "token_keys_file" {
			files = append(files, s.value)
		}
	}
	return files
}

// removeUnusedSecrets deletes the secrets of the journal that aren't wanted, and that no configuration in the folder
// names. A configuration that is about to be removed doesn't count.
func (x *installation) removeUnusedSecrets() error {
	j, err := x.folder.readJournal(x.part)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(x.folder.path)
	if err != nil {
		return err
	}

	isUsed := map[string]bool{}
	for _, entry := range entries {
		isLeaving := x.request.Step == stepRetire && entry.Name() == x.configFile()
		if filepath.Ext(entry.Name()) == ".toml" && !isLeaving {
			for _, s := range config.ReadSettings(x.folder.pathOf(entry.Name())) {
				isUsed[filepath.Clean(s.Path())] = true
			}
		}
	}

	for _, name := range j.Secrets {
		isNeeded := isUsed[x.folder.pathOf(name)] || slices.Contains(x.request.WantedSecrets, name)
		if isNeeded || !secretName.MatchString(name) {
			continue
		}
		for _, file := range []string{name + formerSuffix, name} {
			if err := x.folder.remove(file); err != nil {
				return err
			}
		}
	}
	return nil
}

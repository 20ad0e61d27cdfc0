package pinseal

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// ModuleDropIns is the folder of drop-ins of the module's service.
const ModuleDropIns = "/etc/systemd/system/strongroom-module.service.d"

var loadsSealedPIN = text.NewPattern(`(?m)^[ \t]*(Load|Set)CredentialEncrypted[ \t]*=[ \t]*pin(:|[ \t]*$)`)

// findSealingDropIns lists the files in a unit's folder of drop-ins that make systemd unseal a PIN.
func findSealingDropIns(dir string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.conf")) // the pattern is valid
	return slices.DeleteFunc(paths, func(path string) bool {
		text, err := textfile.Read(path, textfile.Small)
		return err != nil || !loadsSealedPIN.Match(text)
	})
}

// checkNotSealedBySystemd refuses a node whose PIN was sealed by hand with systemd-creds, and says how to switch.
func checkNotSealedBySystemd(pinFile, dropIns string) error {
	var steps []string
	if paths := findSealingDropIns(dropIns); len(paths) > 0 {
		steps = append(steps, "delete the line LoadCredentialEncrypted= in "+strings.Join(paths, " and "),
			"run `systemctl daemon-reload`")
	}
	if strings.HasPrefix(pinFile, "/run/credentials/") {
		steps = append(steps, `set module.pin_file to "/etc/strongroom/pin"`)
	}
	if steps == nil {
		return nil
	}
	return fmt.Errorf("systemd unseals this node's PIN. To switch, have your copy of the PIN at hand, %s, "+
		"and run this command again", strings.Join(steps, ", "))
}

// CheckNoEarlierSeal refuses to set up a new node whose module's service would get the sealed PIN of an earlier node.
// dir is that service's folder of drop-ins.
func CheckNoEarlierSeal(dir string) error {
	paths := findSealingDropIns(dir)
	if len(paths) == 0 {
		return nil
	}
	return fmt.Errorf("%s gives the module the sealed PIN of an earlier node, so a new node wouldn't start; nothing "+
		"was done. Delete its line LoadCredentialEncrypted= and the file that it names, run `systemctl daemon-reload` "+
		"and `systemctl stop strongroom-module`, and then run this command again", strings.Join(paths, " and "))
}

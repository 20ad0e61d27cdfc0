package config

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// The files of the Secure Boot state, below the root folder.
const (
	efiVariables   = "sys/firmware/efi/efivars/"
	globalVendor   = "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
	databaseVendor = "-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	shimVendor     = "-605dab50-e046-4300-abb6-3dd810dd8b23"
)

// IsSecureBootOn says whether this machine starts only what was signed.
func IsSecureBootOn() bool { return isSecureBootOn(os.DirFS("/")) }

// isSecureBootOn agrees with Linux and shim: any kernel boots in the firmware's setup mode, or after
// `mokutil --disable-validation`.
func isSecureBootOn(root fs.FS) bool {
	isSet := func(path string) bool {
		value, err := fs.ReadFile(root, path)
		return err == nil && len(value) > 0 && value[len(value)-1] == 1 // efivarfs puts four bytes before it
	}

	isUnvalidated := isSet(efiVariables+"MokSBStateRT"+shimVendor) || isSet("sys/firmware/efi/mok-variables/MokSBStateRT")
	return isSet(efiVariables+"SecureBoot"+globalVendor) && !isSet(efiVariables+"SetupMode"+globalVendor) && !isUnvalidated
}

// measuredAtBoot has the files from which the next boot computes PCR 7, by a name for people. Debian installs shim in
// /usr/lib/shim, and copies it to a partition that only root can read.
var measuredAtBoot = map[string]string{
	"PK": efiVariables + "PK" + globalVendor, "KEK": efiVariables + "KEK" + globalVendor,
	"db": efiVariables + "db" + databaseVendor, "dbx": efiVariables + "dbx" + databaseVendor,
	"shim": "usr/lib/shim/shim*.efi.signed",
}

// BootState is what decides whether a sealed PIN opens at the next boot, as far as a running system can tell.
type BootState struct {
	Boot   string            `json:"boot"`   // Linux's random id of this boot
	Hashes map[string]string `json:"hashes"` // of what exists and can be read
}

// ReadBootState reads the state below a root folder.
func ReadBootState(root fs.FS) BootState {
	id, _ := fs.ReadFile(root, "proc/sys/kernel/random/boot_id") // without it, all boots look alike
	state := BootState{Boot: strings.TrimSpace(string(id)), Hashes: map[string]string{}}

	for name, pattern := range measuredAtBoot {
		paths, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, path := range paths {
			if content, err := fs.ReadFile(root, path); err == nil {
				state.Hashes[name] += fmt.Sprintf("%x", sha256.Sum256(content))
			}
		}
	}
	return state
}

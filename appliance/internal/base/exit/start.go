package exit

import (
	"crypto/fips140"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
)

// CheckStart returns an error if a program has to end before it parses its arguments.
func CheckStart(args []string) error {
	if secret := textfile.SecretInValue(strings.Join(args, " ")); secret != "" { // before a message can quote it
		return With(Usage, fmt.Errorf("an argument has %s, so nothing was done. "+
			"Give the public key, whose file usually ends in .pub, or the name of a file", secret))
	}
	if fips140.Enforced() { // otherwise, a library panics in the middle of the work
		return With(Config, errors.New(strictFIPSRefusal))
	}
	return nil
}

const strictFIPSRefusal = "GODEBUG has fips140=only, so nothing was done. That mode forbids algorithms that Strongroom needs: " +
	"HMAC-SHA-1 for codes, AES-CFB for TPMs, AES-GCM with its own nonces, ChaCha20-Poly1305 for backups, and MD5 for RADIUS. " +
	"Set GODEBUG=fips140=on instead. The program strongroom-verify works in both modes"

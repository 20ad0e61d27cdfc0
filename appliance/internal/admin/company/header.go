package company

import (
	"crypto/sha256"
	"fmt"

	"strongroom.internal/cluster/text"
)

// headerPattern matches the first two lines of a configuration that apply has written. They have the digest of the rest.
// Servers may also have files from the command `connect setup` of releases up to 1.11.
var headerPattern = text.NewPattern(`^# Written by strongroom connect (?:setup|apply) \(([0-9a-f]+)\)\..*\n.*\n`)

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}

// isEdited reports whether a configuration has no header, or differs from the header's digest.
func isEdited(text string) bool {
	found := headerPattern.FindStringSubmatch(text)
	return found == nil || digestOf(text[len(found[0]):]) != found[1]
}

// addHeader puts the header before a configuration. The hint is its second line.
func addHeader(body, hint string) string {
	const format = "# Written by strongroom connect apply (%s). Make your changes in the company's file.\n# %s\n%s"
	return fmt.Sprintf(format, digestOf(body), hint, body)
}

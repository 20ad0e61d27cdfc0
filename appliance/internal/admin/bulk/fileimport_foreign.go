package bulk

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/cluster/text"
)

// sayWhoMustEnrolAgain names the owners of the passkeys and the keys for Yubico OTP in a file. m may be nil.
func (i *FileImport) sayWhoMustEnrolAgain(content []byte, m *Mapping) {
	const namesInALine = 10
	keys := tokenfile.FindForeignKeys(content)
	for _, kind := range []tokenfile.KeyKind{tokenfile.Passkey, tokenfile.YubicoOTP} {
		var owners []string
		for _, key := range keys {
			if key.Kind == kind {
				owners = append(owners, describeOwner(key, m))
			}
		}
		slices.Sort(owners)
		if owners = slices.Compact(owners); len(owners) > 0 {
			i.Say("%s can't be imported. These must enrol again (`strongroom account invite`): %d", kind, len(owners))
		}
		for part := range slices.Chunk(owners, namesInALine) {
			i.Say("  %s", strings.Join(part, ", "))
		}
	}
}

// describeOwner prefers the account, then the serial number, then the line.
func describeOwner(key tokenfile.ForeignKey, m *Mapping) string {
	owner := key.Owner
	if m != nil && m.By == BySerial {
		owner = cmp.Or(m.To[key.Serial], owner)
	} else if m != nil {
		owner = cmp.Or(m.All, m.To[key.Owner], owner)
	}
	switch {
	case owner != "" && hideIfSecret(owner) == owner && !text.HasReplacement(owner):
		return fmt.Sprintf("%.128q", owner)
	case dropIfSeedLength(key.Serial) != "":
		return fmt.Sprintf("the owner of %q", key.Serial)
	}
	return fmt.Sprintf("the owner of line %d", key.Line)
}

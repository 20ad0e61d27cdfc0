//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

func TestGatewaysGetAllGroupsOfTheDirectory(t *testing.T) {
	x, directory := tenant(t), rig.StartCompany(t, "ann", "ben", "cem")
	directory.AddGroup("Engineering", "ann")
	directory.AddGroup("VPN-Admins", "Engineering")
	directory.AddGroup("Büro", "cem")
	for i := range 5 {
		directory.AddGroup(fmt.Sprint(i, strings.Repeat("x", 55)), "ben")
	}
	const under = `under = "OU=Groups, DC=acme, DC=example"`
	gateway := directory.Table() + loopback + `accepts = ["password_and_code"]` + "\n"
	fortinet := x.Radius(anyPort, gateway+`encoding = "latin-1"`+"\n"+`send_groups = { attribute = "Fortinet-Group-Name", `+under+" }")
	joining := x.Radius(anyPort, gateway+`send_groups = { attribute = "Class", prefix = "OU=", separator = ";", `+under+" }")

	annsSeed := x.Named("ann").Import()
	contains(t, "nested groups", fortinet.Send("auth", login("ann", rig.Password+rig.Oathtool(t, annsSeed, "--totp")), signed),
		accept, "Fortinet-Group-Name = \"Engineering\"\n\tFortinet-Group-Name = \"VPN-Admins\"\n")
	next := rig.OathtoolAt(t, annsSeed, time.Now().Add(30*time.Second), "--totp")
	contains(t, "one Class", joining.Send("auth", login("ann", rig.Password+next), signed), accept, fmt.Sprintf("Class = 0x%x\n", "OU=Engineering;VPN-Admins"))

	ben := login("ben", rig.Password+rig.Oathtool(t, x.Named("ben").Import(), "--totp"))
	contains(t, "too many for one Class", joining.Send("auth", ben, signed), reject)
	contains(t, "the log", joining.Said(), "one attribute would have 287 bytes")
	if answer := fortinet.Send("auth", ben, signed); strings.Count(answer, "Fortinet-Group-Name") != 5 {
		t.Errorf("the same code, with an attribute for each group: %s", answer)
	}

	if directory.Kind == "openldap" {
		directory.Set("cem", "userPassword", "grüne Äpfel")
		directory.Set("cem", "pwdReset")
	} else {
		directory.Set("cem", "unicodePwd", strings.Join(strings.Split("\"gr\xfcne \xc4pfel\"", ""), "\x00")+"\x00")
	}
	inLatin1 := `User-Name = "cem", User-Password = "gr\374ne \304pfel` + rig.Oathtool(t, x.Named("cem").Import(), "--totp") + `"`
	contains(t, "Latin-1 where UTF-8 is set", joining.Send("auth", inLatin1, signed), reject)
	contains(t, "Latin-1", fortinet.Send("auth", inLatin1, signed), accept, `Fortinet-Group-Name = "Büro"`)
}

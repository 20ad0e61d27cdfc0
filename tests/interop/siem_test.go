//go:build interop

package interop

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestRsyslogGetsEveryEntry uses the configuration in siem.md. First rsyslog refuses the connector. Then the leader and the
// connector are killed, and rsyslog is restarted, while codes are verified.
func TestRsyslogGetsEveryEntry(t *testing.T) {
	r, dir, address := &judges{Rack: rig.Power(t)}, t.TempDir(), rig.FreeAddress(t)
	rig.Shell(t, dir, `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key.pem -out cert.pem \
		-addext subjectAltName=IP:127.0.0.1,DNS:connector.example.com; cp cert.pem authority.pem`)
	receive := func(peer string) *rig.Program {
		here := strings.NewReplacer("/etc/rsyslog.d", dir, "/var/log", dir, "connector.example.com", peer,
			`port="6514"`, `address="`+strings.Replace(address, ":", `" port="`, 1)+`"`)
		config := rig.Write(t, dir+"/rsyslog.conf", here.Replace(codeblock.Text(t, "block:siem-rsyslog")))
		return rig.Start(t, "rsyslogd", "-n", "-iNONE", "-f", config)
	}
	auditor, err := r.IssueClient(t.Context(), firmwaresim.Auditor, "", "siem")
	rig.Check(t, err)
	config := r.ClientConfig(t, auditor, fmt.Sprintf(`syslog = %q
syslog_authority = "%s/authority.pem"
syslog_certificate = "%[2]s/cert.pem"
syslog_key = "%[2]s/key.pem"`, address, dir))
	send := func() *rig.Program { return rig.Start(t, "strongroom", "connect", "siem", "--config", config) }

	rsyslog, connector := receive("another.example.com"), send()
	rsyslog.Await("not authorized")
	connector.Await("events wait")
	rsyslog.Stop()
	rsyslog = receive("connector.example.com")
	r.load(t, 6000, func(done int) {
		switch done {
		case 1500:
			r.KillLeader(t)
		case 3000:
			connector.Kill()
			connector = send()
		case 4500:
			rsyslog.Stop()
			rsyslog = receive("connector.example.com")
		}
	})
	tree := r.signed(t)
	last := fmt.Sprint(tree.First + tree.Size - 1)
	rig.Eventually(t, func(context.Context) error {
		if got, _ := os.ReadFile(dir + "/strongroom.log"); !strings.Contains(string(got), `"index":`+last+",") {
			return fmt.Errorf("entry %s has not arrived", last)
		}
		return nil
	})
	rsyslog.Stop()
	ask := rig.Binary(t) + " audit %s --client-config " + r.ClientConfig(t, auditor, "")
	compare := fmt.Sprintf(ask, "compare strongroom.log --policy policy --from 0 --to "+last)
	t.Log(rig.Shell(t, dir, fmt.Sprintf(ask, "policy >policy")+"; head -n 1 strongroom.log; wc -l strongroom.log; "+compare))
	found := rig.Shell(t, dir, `sed -i '/"index":4711,/d' strongroom.log; ! `+compare)
	if t.Log(found); !strings.Contains(found, "missing: 1 (index 4711)") {
		t.Error("the event that was removed is not found")
	}
}

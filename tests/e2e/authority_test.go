//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/cluster/engine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// TestAuthorityOfAnOldClusterOutlivesItsFirstCertificate runs the data of release 1.5.0 a year after that certificate's end.
func TestAuthorityOfAnOldClusterOutlivesItsFirstCertificate(t *testing.T) {
	need.Installed(t, "openssl")
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: rig.Unpack(t, "testdata/release-1.5.0.tar.gz")})
	ctx, n1, operator := rig.Deadline(t, 3*rig.Patience), r.Chassis[0], r.Rack.Operator()
	old, err := os.ReadFile(operator.AuthorityFile())
	rig.Check(t, err)
	block, _ := pem.Decode(old)
	first, err := x509.ParseCertificate(block.Bytes)
	rig.Check(t, err)
	later := first.NotAfter.AddDate(1, 0, 0)
	renewed := func(path string) error {
		text, err := os.ReadFile(path)
		if !bytes.HasPrefix(text, old) || bytes.Count(text, []byte("BEGIN")) != 2 {
			return fmt.Errorf("%s isn't the first certificate and one more: %v\n%s", path, err, text)
		}
		return nil
	}
	own := filepath.Join(n1.DataDir(), "authority.pem")
	rig.Eventually(t, func(context.Context) error { return renewed(own) })

	credentials, err := r.IssueClient(ctx, firmwaresim.Frontend, "acme", "late")
	rig.Check(t, err)
	web, err := r.Client(credentials, n1)
	rig.Check(t, err)
	defer web.Close()
	_, err = client.Folder(credentials.Dir).Renew(ctx, web)
	rig.Check(t, err)
	rig.Check(t, renewed(credentials.AuthorityFile()))

	// By then the node's own certificate has expired too. Operators still have the old file.
	rig.Check(t, n1.PowerOff())
	n1.SetEnv("STRONGROOM_AHEAD=" + time.Until(later).String())
	rig.Check(t, engine.ConfirmClock(filepath.Join(n1.DataDir(), "cluster"), later))
	config, err := operator.TLS()
	rig.Check(t, err)
	config.Time = func() time.Time { return later.Add(time.Hour) }
	rig.Check(t, n1.PowerOn(ctx))
	var leaf []byte
	rig.Eventually(t, func(context.Context) error {
		c, err := tls.Dial("tcp", n1.APIAddr(), config)
		if err != nil {
			return err
		}
		leaf = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.ConnectionState().PeerCertificates[0].Raw})
		return c.Close()
	})
	rig.Check(t, renewed(own))

	// OpenSSL, as in curl, Python and Node.js, needs the second certificate.
	for file, want := range map[string]bool{credentials.AuthorityFile(): true, operator.AuthorityFile(): false} {
		verify := exec.CommandContext(ctx, "openssl", "verify", "-attime", fmt.Sprint(later.Add(time.Hour).Unix()), "-CAfile", file,
			"-untrusted", operator.AuthorityFile()) // nodes send the first certificate along
		verify.Stdin = bytes.NewReader(leaf)
		if out, err := verify.CombinedOutput(); (err == nil) != want {
			t.Errorf("openssl with %s: %v\n%s", file, err, out)
		}
	}
}

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

// vendor approves the images of the tests.
var vendor = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// boots ID PROGRAM [IMAGE] is the firmware of a machine whose TPM was just powered up: it measures the program. If the
// image has a name, the vendor has approved it.
func boots(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 || len(args) > 3 {
		ts.Fatalf("usage: boots id program [image]")
	}
	dir := ts.MkAbs(args[0])
	t, err := tpm.Dial(filepath.Join(dir, "tpm", "socket"))
	// swtpm makes its socket a moment before it listens on it.
	began := time.Now()
	for tick := time.Tick(10 * time.Millisecond); errors.Is(err, syscall.ECONNREFUSED) && time.Since(began) < time.Minute; <-tick {
		t, err = tpm.Dial(filepath.Join(dir, "tpm", "socket"))
	}
	ts.Check(err)
	ts.Check(errors.Join(boot.Measure(t, 4, []byte(args[1])), t.Close()))
	if len(args) == 2 {
		return
	}
	key, err := vendor()
	ts.Check(err)
	values := make(boot.Registers)
	values.Extend(4, []byte(args[1]))
	approval, err := boot.Approve(key, args[2], values)
	ts.Check(err)
	file, err := boot.File(approval)
	ts.Check(err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	ts.Check(err)
	ts.Check(errors.Join(os.WriteFile(filepath.Join(dir, "approvals.json"), file, 0o600), os.WriteFile(
		filepath.Join(dir, "image-key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600)))
}

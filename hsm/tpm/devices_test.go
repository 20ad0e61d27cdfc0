package tpm_test

import (
	"encoding/binary"
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

const directPath, managedPath = "/dev/tpm9999", "/dev/tpmrm9999"

// devices imitates how Linux opens the two devices of a chip: the direct one once at a time, and the other always. It swaps
// nothing. tests/kernel has the real driver.
type devices struct {
	direct, managed *swtpm.TPM

	isDirectOpen, isDirectForbidden atomic.Bool
	// savesNoSession makes the resource manager fail as it does once an idle session has used up the context gap.
	savesNoSession atomic.Bool
}

func installDevices(t *testing.T, direct, managed *swtpm.TPM) *devices {
	d := &devices{direct: direct, managed: managed}
	tpm.ReplaceDevices(t, d.open)
	return d
}

// provideDevices returns the direct device.
func provideDevices(t *testing.T, direct, managed *swtpm.TPM) *swtpm.TPM {
	installDevices(t, direct, managed)
	return &swtpm.TPM{Path: directPath}
}

func (d *devices) open(path string) (transport.TPMCloser, error) {
	switch {
	case path == managedPath:
		opened, err := linuxudstpm.Open(d.managed.Path)
		return managedFile{opened, d}, err
	case path != directPath:
		return nil, fs.ErrNotExist
	case d.isDirectForbidden.Load():
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.EACCES}
	case d.isDirectOpen.Swap(true):
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.EBUSY}
	}

	opened, err := linuxudstpm.Open(d.direct.Path)
	return directFile{opened, d}, err
}

type directFile struct {
	transport.TPMCloser
	devices *devices
}

func (f directFile) Close() error {
	f.devices.isDirectOpen.Store(false)
	return f.TPMCloser.Close()
}

type managedFile struct {
	transport.TPMCloser
	devices *devices
}

func (f managedFile) Send(command []byte) ([]byte, error) {
	startsSession := tpm2.TPMCC(binary.BigEndian.Uint32(command[6:])) == tpm2.TPMCCStartAuthSession
	if startsSession && f.devices.savesNoSession.Load() {
		return nil, &fs.PathError{Op: "write", Path: managedPath, Err: syscall.EFAULT}
	}
	return f.TPMCloser.Send(command)
}

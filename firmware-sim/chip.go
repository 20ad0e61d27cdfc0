package firmwaresim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm/hsmtest/swtpm"
)

// softwareTPM is a TPM 2.0 in software. It has power while its process runs. A nil one needs no power: it stands
// for a SoftHSM token.
type softwareTPM struct {
	stateDir string // folder of what it keeps without power

	mu      sync.Mutex
	running *process // nil: off
}

// socketPath is where programs reach the TPM.
func (t *softwareTPM) socketPath() string { return filepath.Join(filepath.Dir(t.stateDir), "tpm.sock") }

// powerOn starts the TPM, and returns when it answers. One that is on stays on.
func (t *softwareTPM) powerOn(ctx context.Context) error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running != nil && !t.running.hasExited() {
		return nil
	}
	args := swtpm.Args(t.stateDir, t.socketPath())
	err := os.MkdirAll(t.stateDir, 0o700)
	if err != nil {
		return err
	}
	if t.running, err = startProcess("swtpm", os.DevNull, nil, args...); err != nil { // it says something after each command
		return fmt.Errorf("starting a TPM: %w (apt-get install swtpm)", err)
	}
	ctx, cancel := context.WithTimeout(ctx, liveTimeout)
	defer cancel()
	err = poll(ctx, func() error {
		if t.running.hasExited() {
			return fmt.Errorf("%s; it was started as: swtpm %s", t.running.cmd.ProcessState, strings.Join(args, " "))
		}
		return nil
	}, func(context.Context) error {
		c, err := net.Dial("unix", t.socketPath())
		if err == nil {
			err = c.Close()
		}
		return err
	})
	if err != nil { // otherwise it would count as on, and answer nobody
		err = errors.Join(err, t.running.signalGroup(syscall.SIGKILL))
		<-t.running.done
		return fmt.Errorf("starting a TPM: %w", err)
	}
	return nil
}

// shutDown shuts the TPM down in order. One that only loses its power counts that as a wrong password.
func (t *softwareTPM) shutDown() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	on := t.running != nil && !t.running.hasExited()
	t.mu.Unlock()
	if !on {
		return nil
	}
	err := t.withTransport(func(t transport.TPM) error {
		_, err := tpm2.Shutdown{ShutdownType: tpm2.TPMSUClear}.Execute(t)
		return err
	})
	if err != nil {
		err = fmt.Errorf("shutting a TPM down: %w", err)
	}
	return errors.Join(err, t.cutPower())
}

// withTransport opens a connection to the TPM, and calls a function with it.
func (t *softwareTPM) withTransport(question func(transport.TPM) error) error {
	way, err := linuxudstpm.Open(t.socketPath())
	if err != nil {
		return err
	}
	return errors.Join(question(way), way.Close())
}

func (t *softwareTPM) cutPower() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running == nil {
		return nil
	}
	if err := t.running.signalGroup(syscall.SIGKILL); err != nil {
		return fmt.Errorf("cutting the power of a TPM: %w", err)
	}
	<-t.running.done
	t.running = nil
	return nil
}

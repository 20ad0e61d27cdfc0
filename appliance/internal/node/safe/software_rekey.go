package safe

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/tpm"
)

// A state gets a new key by going through this process's memory: one swtpm decrypts it, and another one encrypts it. The
// numbers are those of swtpm's control channel (swtpm_ioctls(3)).
const (
	controlInit     = 2
	controlGetState = 12
	controlSetState = 13

	stateDecrypted = 1
	statePermanent = 1

	permanentStateFile = "tpm2-00.permall"
	maxState           = 1 << 20 // bytes
)

// changeKey stops the TPM, and encrypts its state under another key. beforeReplacing runs once the new state has opened as
// the same TPM. Until it has succeeded, the old key stays the right one. The replacement is one rename.
func (t *softwareTPM) changeKey(ctx context.Context, next []byte, beforeReplacing func() error) error {
	old := hsm.NewSecret(bytes.Clone(t.key.Reveal()))
	defer old.Destroy()
	identity, err := t.identify()
	if err = errors.Join(err, t.stop()); err != nil {
		return err
	}

	draft := t.stateDir + ".new"
	if err := errors.Join(os.RemoveAll(draft), os.Mkdir(draft, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(draft)

	var state []byte
	defer func() { clear(state) }()
	if err := withControl(ctx, t.stateDir, old.Reveal(), func(c net.Conn) (err error) {
		state, err = readState(c)
		return err
	}); err != nil {
		return fmt.Errorf("reading the safe's state: %w", err)
	}
	if err := withControl(ctx, draft, next, func(c net.Conn) error { return writeState(c, state) }); err != nil {
		return fmt.Errorf("writing the safe's state: %w", err)
	}

	if err := checkOpensAs(ctx, draft, next, identity); err != nil {
		return err
	}
	if err := beforeReplacing(); err != nil {
		return err
	}
	return durable.Rename(filepath.Join(draft, permanentStateFile), filepath.Join(t.stateDir, permanentStateFile))
}

// identify returns the name of a key that derives from the TPM's secret seed.
func (t *softwareTPM) identify() (name []byte, err error) {
	link, err := tpm.Dial(t.socket())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, link.Close()) }()

	key, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(link)
	if err != nil {
		return nil, fmt.Errorf("identifying the safe: %w", err)
	}
	_, err = tpm2.FlushContext{FlushHandle: key.ObjectHandle}.Execute(link)
	return key.Name.Buffer, err
}

func checkOpensAs(ctx context.Context, stateDir string, key, want []byte) error {
	t, err := startSoftwareTPM(ctx, stateDir, key)
	if err != nil {
		return fmt.Errorf("opening the safe with its new key: %w", err)
	}
	got, err := t.identify()
	if err = errors.Join(err, t.stop()); err == nil && !bytes.Equal(got, want) {
		err = errors.New("swtpm hasn't taken the safe's state over; the safe is unchanged")
	}
	return err
}

// withControl runs swtpm on a state, and calls a function with its control channel.
func withControl(ctx context.Context, stateDir string, key []byte, use func(net.Conn) error) error {
	t, err := launchSoftwareTPM(stateDir, key, true)
	if err != nil {
		return err
	}
	defer os.RemoveAll(t.socketDir)
	defer t.endProcess()

	ctx, cancel := context.WithTimeout(ctx, softwareStartTimeout)
	defer cancel()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case <-t.ended:
			return t.explainEnd()
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
		if control, err := net.Dial("unix", t.socket()); err == nil {
			defer context.AfterFunc(ctx, func() { _ = control.Close() })()
			return errors.Join(use(control), control.Close())
		}
	}
}

// sendControl sends a command with its numbers and its data in one piece, and reads its result code.
func sendControl(c net.Conn, numbers []uint32, data []byte) error {
	message := make([]byte, 0, 4*len(numbers)+len(data))
	for _, n := range numbers {
		message = binary.BigEndian.AppendUint32(message, n)
	}
	message = append(message, data...)
	defer clear(message)
	if _, err := c.Write(message); err != nil {
		return err
	}

	var result uint32
	if err := binary.Read(c, binary.BigEndian, &result); err != nil {
		return err
	}
	if result != 0 {
		return fmt.Errorf("swtpm answers its command %d with the error %#x", numbers[0], result)
	}
	return nil
}

func readState(c net.Conn) ([]byte, error) {
	if err := sendControl(c, []uint32{controlInit, 0}, nil); err != nil { // swtpm gives only a running TPM's state
		return nil, err
	}
	if err := sendControl(c, []uint32{controlGetState, stateDecrypted, statePermanent, 0}, nil); err != nil {
		return nil, err
	}
	var head struct{ Flags, Total, Length uint32 }
	if err := binary.Read(c, binary.BigEndian, &head); err != nil {
		return nil, err
	}
	if head.Flags != 0 || head.Total == 0 || head.Total > maxState {
		return nil, fmt.Errorf("swtpm offers a state of %d bytes with the flags %#x", head.Total, head.Flags)
	}

	state := make([]byte, head.Total)
	_, err := io.ReadFull(c, state)
	return state, err
}

func writeState(c net.Conn, state []byte) error {
	if err := sendControl(c, []uint32{controlSetState, 0, statePermanent, uint32(len(state))}, state); err != nil {
		return err
	}
	return sendControl(c, []uint32{controlInit, 0}, nil) // which stores it
}

package safe

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// TakeCommand is what this program calls itself with; see copyKeysTo.
const TakeCommand = "take-keys"

// copyKeysTo talks to the second safe in a process of its own, as AsOfficer does. That process writes its transport key in a line, and
// reads the wrapped keys from one. The keys leave only after beforeGiving has succeeded.
func (s *Safe) copyKeysTo(ctx context.Context, second *Safe, beforeGiving func() error) error {
	c, err := second.newSubprocess(ctx, TakeCommand)
	if err != nil {
		return err
	}
	c.Stderr = s.Err
	stdin, err := c.StdinPipe()
	if err != nil {
		return err
	}
	stdout, err := c.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	give := func() error {
		transport, err := readBase64(stdout)
		if err != nil {
			return err
		}
		if _, err := s.AsOfficer(ctx, transport, giveNothing); err != nil {
			return err
		}
		keys, err := s.pool.ExportTo(ctx, transport, hsm.AllKeys)
		if err != nil {
			return err
		}
		if err := beforeGiving(); err != nil {
			return err
		}
		return writeBase64(stdin, machine.Encode(keys))
	}
	if err := errors.Join(give(), stdin.Close(), exit.FromChild(c.Wait())); err != nil {
		return fmt.Errorf("copying the wrapping keys: %w", err)
	}
	if err := s.copyApprovalKeyTo(second); err != nil {
		return err
	}
	return s.copyRecoverySeedsTo(second)
}

// copyApprovalKeyTo gives a second TPM safe this safe's private approval key, and so its present passphrase. It then
// opens the copy with the passphrase that was just typed.
func (s *Safe) copyApprovalKeyTo(second *Safe) error {
	if s.config.Module.Kind != config.TPM {
		return nil
	}
	ours, errOurs := s.config.ApprovalKey()
	theirs, errTheirs := second.config.ApprovalKey()
	if err := errors.Join(errOurs, errTheirs); err != nil {
		return err
	}
	if !ours.Equal(theirs) {
		return fmt.Errorf("%s names another approval key than this safe's: make a second safe in a new folder", second.Path)
	}

	if err := copyFile(s.PrivateApprovalKeyPath(), second.PrivateApprovalKeyPath()); err != nil {
		return fmt.Errorf("copying the approval key to the second safe: %w", err)
	}
	if _, err := second.config.Approver(s.pin); err != nil {
		return fmt.Errorf("opening the second safe with this safe's passphrase: %w", err)
	}
	if second.pin == nil { // a drill can follow
		second.pin = hsm.NewSecret(bytes.Clone(s.pin.Reveal()))
	}
	return nil
}

// TakeKeys is the process that copyKeysTo starts for the second safe.
func (s *Safe) TakeKeys(ctx context.Context) error {
	transport, err := s.pool.CreateSpareKey(ctx)
	if err != nil {
		return err
	}
	if err := writeBase64(s.Out, transport); err != nil {
		return err
	}
	keys, err := readBase64(s.In)
	if err != nil {
		return err
	}
	if err := s.checkHasRoomFor(ctx, keys); err != nil {
		return err
	}
	if err := node.TakeKeys(ctx, s.pool, keys); err != nil {
		return fmt.Errorf("%w. If the second safe has keys from before a restore, make a new one in a new folder", err)
	}
	return nil
}

func writeBase64(w io.Writer, b []byte) error {
	_, err := fmt.Fprintln(w, base64.StdEncoding.EncodeToString(b))
	return err
}

func readBase64(r io.Reader) ([]byte, error) {
	line, err := bufio.NewReader(r).ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("talking to the other safe: %w", err)
	}
	return base64.StdEncoding.DecodeString(string(line[:len(line)-1]))
}

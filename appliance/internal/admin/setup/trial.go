package setup

import (
	"errors"
	"os"
	"os/exec"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/durable"
)

// draftSuffix ends the names of a configuration and a PIN while their module is tested.
const draftSuffix = ".new"

// writePINAfterTrial gives the trial a copy of the configuration whose PIN is in a file of its own. Only a PIN that has passed replaces
// the file that cfg names, because that file may have the only copy of the right one.
func writePINAfterTrial(cfg config.Config, owner int, pin []byte, trial func(draft *config.Config) error) error {
	path := cfg.Module.PINFile
	if path == "" { // a TPM as the safe
		return trial(&cfg)
	}
	cfg.Module.PINFile += draftSuffix
	defer os.Remove(cfg.Module.PINFile)
	if err := writeFileOwnedBy(owner, 0o600, cfg.Module.PINFile, pin); err != nil {
		return err
	}
	if err := trial(&cfg); err != nil {
		return err
	}
	return durable.Rename(cfg.Module.PINFile, path)
}

// draftCheck is a run of `strongroom COMMAND check` on a configuration that isn't installed yet.
type draftCheck struct {
	command string
	path    string // where the configuration will be; its draft is beside it
	text    []byte
}

func (s *installer) runDraftCheck(c draftCheck) error {
	draft := c.path + draftSuffix
	defer os.Remove(draft)
	if err := writeFileOwnedBy(os.Geteuid(), 0o600, draft, c.text); err != nil {
		return err
	}

	err := s.runSubcommand(nil, nil, c.command, "check", "--config", draft)
	if ended, hasEnded := errors.AsType[*exec.ExitError](err); hasEnded && ended.ExitCode() == term.ExitNotChecked {
		return nil // it has found no fault, and has said what it couldn't check
	}
	return err
}

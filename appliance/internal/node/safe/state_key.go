package safe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/durable"
)

// maxStateKeyFiles bounds the state keys in a folder of secrets: those of all safes, also their former ones.
const maxStateKeyFiles = 32

func nameStateKeyFile(number int) term.SecretFile {
	if number == 1 {
		return term.StateKeyFile
	}
	return term.SecretFile(fmt.Sprint(term.StateKeyFile, "-", number))
}

// startWithStateKey starts a safe in software with a key from the folder of secrets. If none fits, it asks for one.
func (s *Safe) startWithStateKey(ctx context.Context) error {
	for number := maxStateKeyFiles; number > 0; number-- {
		key, err := s.ReadSecretFile(nameStateKeyFile(number))
		if err != nil {
			return err
		}
		if key == nil {
			continue
		}

		s.software, err = startSoftwareTPM(ctx, s.config.SoftwareState, key.Reveal())
		key.Destroy()
		if !errors.Is(err, errStateKey) {
			return err
		}
	}

	s.callHolder()
	key, err := s.Secret("State key of the safe " + filepath.Dir(s.config.Path()))
	if err != nil && s.SecretsDir != "" {
		return fmt.Errorf("%w, and no state key in %s opens it", err, s.SecretsDir)
	}
	if err != nil {
		return err
	}
	defer key.Destroy()

	s.software, err = startSoftwareTPM(ctx, s.config.SoftwareState, key.Reveal())
	return err
}

func (s *Safe) checkCanHandOutStateKey() error {
	if s.SecretsDir == "" && !term.IsTerminal(s.In) {
		return term.WithExit(term.ExitUsage, errors.New("a new state key is shown only at a terminal, so nothing was done. "+
			"Give --secrets-dir, and it is written to a file there"))
	}
	return nil
}

// handOutStateKey gives a new key to its holder: in a new file in the folder of secrets, or else on the terminal.
func (s *Safe) handOutStateKey(key string) error {
	if s.SecretsDir != "" {
		return s.writeStateKeyFile(key)
	}

	s.callHolder()
	if !s.Custodians.IsSingle() && s.Custodians.Holder != "" {
		question := fmt.Sprintf("%s, type your name when %s can't see the screen", s.Custodians.Holder, s.Custodians.Keeper)
		if _, err := s.Choose(question, s.Custodians.Holder); err != nil {
			return err
		}
	}

	text := fmt.Sprintf("This is the state key of the safe in %s, and of no other safe. It is shown only now. Write it down,\n"+
		"and keep it apart from that folder. Without it, this safe can neither add a node nor restore a backup:\n\n    %s\n",
		term.Escape(filepath.Dir(s.Path)), key)
	return s.ShowPrivately(text, func() error { return s.confirmStateKey(key) })
}

// writeStateKeyFile replaces no file, because each may be the only copy of another safe's key.
func (s *Safe) writeStateKeyFile(key string) error {
	for number := 1; number <= maxStateKeyFiles; number++ {
		path := filepath.Join(s.SecretsDir, string(nameStateKeyFile(number)))
		if _, err := os.Lstat(path); err == nil {
			continue
		}
		if err := durable.WriteFile(path, []byte(key+"\n"), 0o600); err != nil {
			return fmt.Errorf("writing the state key: %w", err)
		}
		s.Say("the state key of the safe in %s is in %s. Keep the two apart", filepath.Dir(s.Path), path)
		return nil
	}
	return fmt.Errorf("%s has %d state keys: delete those that no safe needs", s.SecretsDir, maxStateKeyFiles)
}

// confirmStateKey has a person type the key back. Otherwise, a slip of the pen would show only in an emergency.
func (s *Safe) confirmStateKey(key string) error {
	right := normaliseStateKey([]byte(key))
	defer right.Destroy()

	for {
		typed, err := s.Secret("State key, as you have written it down")
		if err != nil {
			return err
		}
		plain := normaliseStateKey(typed.Reveal())
		isRight := bytes.Equal(plain.Reveal(), right.Reveal())
		typed.Destroy()
		plain.Destroy()

		if isRight {
			return nil
		}
		s.Say("that is not the state key. Compare your note with the key above")
	}
}

// renewStateKey gives a running safe in software a new state key, and leaves it running. Other safes have none.
func (s *Safe) renewStateKey(ctx context.Context) (err error) {
	if s.software == nil {
		return nil
	}
	if err := s.checkCanHandOutStateKey(); err != nil {
		return err
	}
	if s.pool != nil {
		err, s.pool = s.pool.Close(), nil
		if err != nil {
			return err
		}
	}

	running, key := s.software, newStateKey()
	s.software = nil
	if err := running.changeKey(ctx, []byte(key), func() error { return s.handOutStateKey(key) }); err != nil {
		return fmt.Errorf("changing the state key: %w", err)
	}
	s.Say("the safe in %s has its new state key", filepath.Dir(s.Path))

	s.software, err = startSoftwareTPM(ctx, running.stateDir, []byte(key))
	return err
}

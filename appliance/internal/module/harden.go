package module

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/process"
)

// Harden keeps this process's memory to itself: a PIN, and with a software token seeds as well, are in it. There are no
// core dumps, other processes of the same user can't attach, and files are made for the owner alone.
func Harden() error {
	unix.Umask(0o077)
	var errs []error
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		errs = append(errs, fmt.Errorf("turning core dumps off: %w", err))
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		errs = append(errs, fmt.Errorf("keeping debuggers out: %w", err))
	}
	return errors.Join(errs...)
}

// confineProcess hardens this process, and forbids it to start programs and, unless it needs them, to open connections.
func confineProcess(cfg *config.Config) error {
	return errors.Join(Harden(), process.Confine(needsNetwork(cfg)))
}

func needsNetwork(cfg *config.Config) bool {
	network := cfg.Module.Network
	for _, path := range []string{cfg.Module.Path, cfg.Boot.TPM} {
		info, err := os.Stat(path)
		network = network || err == nil && info.Mode()&os.ModeSocket != 0 // a TPM in software
	}
	return network
}

// addNetworkHint names module.network in the error of opening a token. A library that can't connect doesn't say so.
func addNetworkHint(cfg *config.Config, err error) error {
	if err == nil || cfg.Module.Kind != config.PKCS11 || needsNetwork(cfg) {
		return err
	}
	_, isAboutFile := errors.AsType[*fs.PathError](err)
	if isAboutFile || errors.Is(err, config.ErrPINFile) || errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) {
		return err
	}
	return fmt.Errorf("%w; if the library reaches the token over a network or through a daemon, set module.network = true", err)
}

// lockMemory keeps this process out of the swap if it may lock as much as it wants: LimitMEMLOCK=infinity.
func lockMemory() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil || limit.Cur != unix.RLIM_INFINITY {
		return err
	}
	const onFault = 4 // MCL_ONFAULT: only what is used
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | onFault); err != nil {
		return fmt.Errorf("locking the memory: %w", err)
	}
	return nil
}

// Package pinseal seals the PIN of a packaged node to the machine's Secure Boot state (PCR 7).
//
// The node must start at every moment, also after a power cut. So the module's service first tries the sealed PIN from
// a file in /run, which a boot removes. Only then does it replace the plain PIN, in one atomic step. Neither the
// configuration nor the service changes.
//
// systemd-creds isn't used, because its keys are subject to the TPM's dictionary lockout: a few power cuts lock them.
package pinseal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/hsm/boot"
)

// updatesNotice says when the copy is needed.
const updatesNotice = "keep the copy. The node won't start without it after a change of the Secure Boot state:\n" +
	"  - an update of the firmware's keys or revocation list (PK, KEK, db or dbx), which fwupd can install\n" +
	"  - some updates of the firmware, shim or GRUB, or a kernel that another key has signed\n" +
	"  - booting a newer rescue stick once, or an update of systemd\n" +
	"  - turning Secure Boot off, or clearing or replacing the TPM\n" +
	"Then run this command again. Ordinary updates of the kernel and of Strongroom need nothing. " +
	"Update and reboot one node at a time"

// Run seals the PIN of the node on this machine, for the first time or again.
func Run(ctx context.Context, t *term.Terminal, configPath string) error {
	cfg, err := config.Load(configPath)
	if err != nil {
		return err
	}
	if err := checkMachine(cfg); err != nil {
		return fmt.Errorf("%w; nothing was done", err)
	}
	if err := module.Harden(); err != nil {
		return err
	}

	lock, err := lockSealing()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := removeIfPresent(config.TrialPINFile); err != nil { // of a run that was killed
		return err
	}

	if _, err := os.Stat(cfg.Boot.Approvals); err == nil {
		t.Warn("this machine has booted a signed image. Without --secure-boot, only your images would get the PIN")
	}
	if cfg.Module.Kind == config.TPM {
		t.Warn("this seal doesn't stop a thief of the machine: a root shell from the boot menu gets the PIN too. " +
			`See "Protect a stolen node" in hardening.md`)
	}
	pin, err := askForCopy(t, cfg)
	if err != nil {
		return err
	}
	defer pin.Destroy()

	s := &sealing{
		pinFile: cfg.Module.PINFile, trialFile: config.TrialPINFile,
		system: &systemd{Terminal: t, Config: cfg}, pin: pin,
	}
	if err := s.run(ctx); err != nil {
		return err
	}

	t.Warn(s.warnings...)
	t.Say("the PIN is sealed, and the module runs with it")
	t.Say("%s", updatesNotice)
	return nil
}

// checkMachine refuses a machine on which this kind of sealing can't work, or would weaken the PIN's protection.
func checkMachine(cfg *config.Config) error {
	_, err := os.Stat("/run/systemd/system")
	isPackaged := err == nil && cfg.Path() == datadir.DefaultConfig && cfg.Module.Socket == config.ModuleSocket

	switch {
	case !isPackaged || os.Geteuid() != 0:
		return fmt.Errorf("--secure-boot needs root, systemd, and a node whose module runs as the service "+
			"strongroom-module with %s, as `strongroom setup` arranges", datadir.DefaultConfig)
	case !config.IsSecureBootOn():
		return errors.New("this machine has started without Secure Boot, in setup mode, or without shim's validation, " +
			"so any system that a thief boots could " +
			"unseal the PIN. Turn Secure Boot on in the firmware menu, and run this command again")
	case cfg.Module.PINFile == "":
		return errors.New("module.pin_file isn't set, so there is no PIN to seal")
	}

	if sealed := readSealed(cfg.Module.PINFile); sealed != nil && sealed.IsForImages() {
		return fmt.Errorf("%s is sealed for signed images, which is stronger. To seal it for them again, leave out "+
			"--secure-boot. To give up signed images, put the plain PIN into that file first", cfg.Module.PINFile)
	}
	return checkNotSealedBySystemd(cfg.Module.PINFile, ModuleDropIns)
}

// readSealed returns nil unless a file has a sealed PIN.
func readSealed(path string) *boot.Sealed {
	content, _ := textfile.Read(path, textfile.Small)
	defer clear(content)

	sealed, _ := boot.ParseSealed(content)
	return sealed
}

// lockSealing keeps a second run out until the file is closed.
func lockSealing() (*os.File, error) {
	// The module's user must be able to enter the folder, whatever root's umask is.
	dir := filepath.Dir(config.TrialPINFile)
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}

	err = platform.TryLock(lock)
	if errors.Is(err, platform.ErrLocked) {
		err = errors.New("another `strongroom module seal-pin` is running on this machine; nothing was done")
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

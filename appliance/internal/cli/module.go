package cli

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/admin/pinseal"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/release"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/modulecheck"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

func newModuleCommand(t *term.Terminal) *cobra.Command {
	return newCommandGroup("module", "Check or run the TPM or HSM, or seal its PIN",
		`Tests the TPM or HSM, seals its PIN, or runs it in a separate process.
For the program strongroom-module, see strongroom module run.`,
		newCheckModuleCommand(t), newSealPINCommand(t), newRunModuleCommand(t))
}

func newCheckModuleCommand(t *term.Terminal) *cobra.Command {
	var path, device, ownerPasswordFile string
	s := &safe.Safe{Terminal: t}
	c := &cobra.Command{
		Use:   "check",
		Short: "Check whether the TPM or HSM can create and run a cluster, and how fast it is",
		Long: `Do this before you create a cluster, and before you buy many modules. It tests what a node needs, confined as
strongroom serve confines the module. It makes keys of its own, also on the token, and destroys them. It logs in, so a
wrong PIN counts towards the lockout. Only the [module] section of the configuration is used.

With --tpm it needs no configuration. It tries this machine's TPM both as a node's and as a safe, and changes no key of
another program. Add --output json for a report that you can share.

On a token, it also searches for leaks: standard ways in which anyone with the PIN could extract keys. If the token has
mechanisms that it can't test, it names them, the verdict is "unknown", and the exit code is 7.

With --safe it first tests what ceremonies and key changes need, and reads the PIN of the safe's security officer from
the terminal without echo, or from stdin. It rejects two files that refer to the same module. If you have only one token, give the same
file twice. Don't do it during a ceremony.

It times a verification and an enrolment, and estimates how many users three such nodes can serve. That loads a token
for a second, and a slow TPM for up to half a minute. A token's speeds are per second, with one session and with as many
as a node uses. The report contains no secrets and no serial numbers, but it includes the token's label.`,
		Example: "  strongroom module check --tpm --output json\n  strongroom module check --config n1.toml --safe safe.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			if device != "" {
				return checkUnconfiguredTPM(c, t, device, ownerPasswordFile)
			}
			if ownerPasswordFile != "" {
				return usageError(c, errors.New("--owner-password-file needs --tpm; a configuration has module.owner_password_file"))
			}

			t.Warn(config.Warnings(path)...)
			if _, err := config.Read(path); errors.Is(err, fs.ErrNotExist) { // LoadSafe would ask for a safe's folder
				return err
			}
			cfg, err := config.LoadSafe(path)
			if err == nil && cfg.SoftwareState != "" {
				err = usageError(c, errors.New("--config names a safe in software, which can't be a node: give it as --safe"))
			}
			if err == nil {
				err = t.ConfirmPIN(cfg.PINWarning())
			}
			if err != nil {
				return err
			}
			var safes *pkcs11.Report
			if s.Path != "" {
				defer s.Close()
				if err := s.CheckApartBeforeTrials(c.Context(), path); err != nil {
					return err
				}
				t.Say("trying the safe; this can take two minutes")
				if safes, err = s.CheckFor(c.Context(), cfg); err != nil {
					return err
				}
			}
			t.Say("trying the node's module; this can take two minutes")
			verdict, err := modulecheck.Judge(c.Context(), cfg, safes)
			if verdict == nil {
				return err
			}
			if err == nil && safes == nil {
				defer t.Say("the security officer's acts were not tried, and no cluster works without them. `strongroom module check --safe FILE` " +
					"tries them before you create one")
			}
			return errors.Join(printModuleVerdict(t, verdict), err)
		},
	}
	addConfigFlag(c, &path)
	c.Flags().Var(safeFlag{&s.Path}, "safe", safeHelp+"; to test it too")
	_ = c.MarkFlagFilename("safe", "toml")
	c.Flags().StringVar(&device, "tpm", "", "Test this machine's TPM without a configuration; --tpm=DEVICE names another one")
	c.Flags().Lookup("tpm").NoOptDefVal = config.Defaults().Boot.TPM
	c.Flags().StringVar(&ownerPasswordFile, "owner-password-file", "",
		"File of mode 600 with the owner password for --tpm, if it has one")
	return c
}

func checkUnconfiguredTPM(c *cobra.Command, t *term.Terminal, device, ownerPasswordFile string) error {
	if c.Flags().Changed("config") || c.Flags().Changed("safe") {
		return usageError(c, errors.New("--tpm can't be combined with --config or --safe"))
	}
	device, err := filepath.Abs(device)
	if err != nil {
		return err
	}

	t.Say("trying %s; this can take three minutes", device)
	verdict, err := modulecheck.JudgeUnconfiguredTPM(c.Context(), device, ownerPasswordFile)
	if verdict == nil {
		return err
	}
	return errors.Join(printModuleVerdict(t, verdict), err)
}

func printModuleVerdict(t *term.Terminal, verdict *modulecheck.Verdict) error {
	t.Warn(verdict.Warnings()...)
	verdict.Release = release.Version
	return t.Print(verdict)
}

func newRunModuleCommand(t *term.Terminal) *cobra.Command {
	var service module.Service
	c := &cobra.Command{
		Use:   "run",
		Short: "Run this node's TPM or HSM driver in a separate process",
		Long: `Opens the module, and answers the node on the Unix socket module.socket. Only this process has the PIN, and it
can't open connections or start programs.

Prefer the program strongroom-module. It does the same and takes --config too, but contains only the drivers and their
configuration. The package runs it as the service strongroom-module.

You need either only to give the module its own system user. Otherwise strongroom serve starts the process.`,
		Example: "  strongroom module run --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			t.QueueMessages()
			return service.Run(c.Context(), t.Err)
		},
	}
	addConfigFlag(c, &service.ConfigPath)
	c.Flags().BoolVar(&service.IsInherited, "inherited", false, "Answer on file descriptor 3")
	_ = c.Flags().MarkHidden("inherited")
	return c
}

func newSealPINCommand(t *term.Terminal) *cobra.Command {
	var path string
	var toSecureBoot bool
	c := &cobra.Command{
		Use:   "seal-pin",
		Short: "Seal the PIN in the TPM of this machine, for approved images or for Secure Boot",
		Long: `Reads the user PIN from the terminal without echo, or from stdin, and writes it encrypted to module.pin_file. Only the TPM of
this machine can decrypt it, and only after the boot of an approved image. Images are approved by the key that has signed the running
one, so after a signed update you needn't seal the PIN again. The [boot] section of the configuration names the file with the approvals.

Secure Boot must be on, unless the approvals cover PCR 4 (the boot loader). Otherwise other systems could read the PIN.

With a distribution's kernel, add --secure-boot. That keeps an HSM's PIN from a thief of the disk or of its copies. It doesn't
stop a thief of the machine, because any system that boots with the same Secure Boot state gets the PIN. So don't use it if
the keys are in the TPM. It needs the package's services. It reads the PIN from your copy, seals it, restarts the node with it in
its turn, and only then replaces the plain file. If a step fails, it undoes the others. Run it again when an update has
changed the Secure Boot state.`,
		Example: "  strongroom module seal-pin --config n1.toml\n  strongroom module seal-pin --secure-boot",
		RunE: func(c *cobra.Command, _ []string) error {
			if toSecureBoot {
				return sealPINToSecureBoot(c.Context(), t, path)
			}

			cfg, err := config.Read(path)
			if err != nil {
				return err
			}
			pin, err := t.SecretOr(term.UserPINFile, t.PIN, "PIN of the module's user")
			if err != nil {
				return err
			}
			defer pin.Destroy()
			if err := checkPINToSeal(t, cfg, pin); err != nil {
				return err
			}
			if err := errors.Join(cfg.SealPIN(pin), cfg.CheckService()); err != nil {
				return err
			}
			t.Say("%s has the sealed PIN", cfg.Module.PINFile)
			t.Say("not checked: that the module accepts this PIN. Run `strongroom config check` before a restart")
			return nil
		},
	}
	addConfigFlag(c, &path)
	c.Flags().BoolVar(&toSecureBoot, "secure-boot", false,
		"Seal to the Secure Boot state instead of signed images, and restart the node in its turn")
	return c
}

// sealPINToSecureBoot treats a lost terminal like Ctrl-C, and lets no further signal cut the undoing short.
func sealPINToSecureBoot(ctx context.Context, t *term.Terminal, path string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(signals)
	go func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}
		signal.Ignore(os.Interrupt, syscall.SIGHUP) // systemctl inherits that
		cancel()
	}()

	t.Interrupted = ctx.Done()
	return pinseal.Run(ctx, t, path)
}

// checkPINToSeal guards the PIN in the file, which may be the only copy. The keys in a TPM need that PIN for good.
// An HSM's PIN can be changed, so there a different one needs only a confirmation.
func checkPINToSeal(t *term.Terminal, cfg *config.Config, pin *hsm.Secret) error {
	if bytes.HasPrefix(pin.Reveal(), []byte("-----BEGIN ")) {
		return errors.New("the input is a sealed file, not a PIN; nothing was done. To seal the PIN again, type it")
	}

	old, err := cfg.PIN()
	if err != nil {
		return nil // there is no file yet, or it is sealed to another boot
	}
	defer old.Destroy()

	switch {
	case subtle.ConstantTimeCompare(old.Reveal(), pin.Reveal()) == 1:
		return nil
	case cfg.Module.Kind == config.TPM:
		return fmt.Errorf("%s has a different PIN, and the keys in a TPM can't get a new one; nothing was done. "+
			"If the file has the PIN in clear, give that PIN on stdin. If the TPM has no keys yet, "+
			"remove the file", cfg.Module.PINFile)
	}
	return t.ConfirmPIN(cfg.Module.PINFile + " has a different PIN. Unless the HSM's PIN has changed, one is mistyped")
}

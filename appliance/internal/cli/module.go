package cli

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/module"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

func newModule(t *term.Terminal) *cobra.Command {
	var path string
	check := &cobra.Command{
		Use:   "check",
		Short: "Show what the module can and can't do, and how fast it is",
		Long: `Do this before you create a cluster, and before you buy many modules. It tries everything that Strongroom needs,
with temporary keys, and leaves nothing on the token. It logs in, so a wrong PIN costs one of the tries. The
configuration can be that of a safe too: only the table [module] counts.

Speeds are per second, with one session and with as many as a node uses. They load the module for a second. A TPM is
tested, and not measured.`,
		Example: "  strongroom module check --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.LoadSafe(path)
			if err != nil {
				return err
			}
			if err := module.Harden(); err != nil {
				t.Say("this process could not be hardened: %v", err)
			}
			report, err := module.Check(c.Context(), cfg)
			if err == nil && cfg.Module.Kind == config.PKCS11 {
				report.Speeds, err = pkcs11.Measure(c.Context(), module.PKCS11Config(cfg))
			}
			if report != nil {
				err = errors.Join(t.Print(report), err)
			}
			return err
		},
	}
	configFlag(check, &path)
	return noun("module", "Test the hardware module, or run it in a process of its own", "", check, newSealPIN(t),
		newRunModule(t))
}

func newRunModule(t *term.Terminal) *cobra.Command {
	var path string
	var inherited bool
	c := &cobra.Command{
		Use:   "run",
		Short: "Run the hardware module of this node in a process of its own",
		Long: `Opens the module, and answers the node on the Unix socket module.socket. Only this process has the PIN, and it
can't open connections or start programs.

You need this command only to give the module a user of its own. Otherwise strongroom serve starts it. The package runs
it as the service strongroom-module.`,
		Example: "  strongroom module run --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return term.WithExit(term.ExitConfig, err)
			}
			log := cfg.Logger(t.Err).Named("module")
			if inherited {
				// The node ends this process by hanging up. A signal to both must not end the module first.
				return module.ServeInherited(context.WithoutCancel(c.Context()), cfg)
			}
			err = module.Listen(c.Context(), cfg, log)
			if errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) {
				err = term.WithExit(term.ExitConfig, errors.New(term.Explain(err)))
			}
			return err
		},
	}
	configFlag(c, &path)
	c.Flags().BoolVar(&inherited, "inherited", false, "Answer on file descriptor 3")
	_ = c.Flags().MarkHidden("inherited")
	return c
}

func newSealPIN(t *term.Terminal) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "seal-pin",
		Short: "Seal the PIN in the TPM of this machine, for approved images",
		Long: `Reads the user PIN from the terminal without echo, or from stdin, and writes it encrypted to module.pin_file. Only the TPM of
this machine can decrypt it, and only after the boot of an approved image. Images are approved by the key that has signed the running
one, so after a signed update you needn't seal the PIN again. The table [boot] of the configuration names the file with the approvals.

Secure Boot must be on, unless the approvals have register 4 (the boot loader). Otherwise other systems could read the PIN.`,
		Example: "  strongroom module seal-pin --config n1.toml",
		RunE: func(*cobra.Command, []string) error {
			cfg, err := config.Read(path)
			if err != nil {
				return err
			}
			pin, err := t.Secret("PIN of the module's user")
			if err != nil {
				return err
			}
			defer pin.Destroy()
			if err := checkSamePIN(cfg, pin); err != nil {
				return err
			}
			if err := errors.Join(cfg.SealPIN(pin), cfg.CheckService()); err != nil {
				return err
			}
			t.Say("%s has the sealed PIN", cfg.Module.PINFile)
			return nil
		},
	}
	configFlag(c, &path)
	return c
}

// checkSamePIN refuses to replace the PIN of a TPM. Its keys need that PIN for good, and the file may be the only copy.
func checkSamePIN(cfg *config.Config, pin *hsm.Secret) error {
	if cfg.Module.Kind != config.TPM {
		return nil
	}
	if old, err := cfg.PIN(); err == nil {
		defer old.Destroy()
		if subtle.ConstantTimeCompare(old.Reveal(), pin.Reveal()) != 1 {
			return fmt.Errorf("%s has another PIN, and the keys in a TPM can't get a new one; nothing was done. If the file has the "+
				"PIN in clear, give it on stdin. If the TPM has no keys yet, remove the file", cfg.Module.PINFile)
		}
	}
	return nil
}

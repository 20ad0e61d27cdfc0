package cli

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/modulecheck"
)

// addConfigFlag adds --config to a command of a node.
func addConfigFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "config", datadir.DefaultConfig, "Configuration of the node (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
}

// withNodeConfig makes a command that works with the configuration of a node, and so with its PINs. It prints the answer if
// there is one.
func withNodeConfig(
	t *term.Terminal, c *cobra.Command, work func(context.Context, *config.Config) (answer any, err error),
) *cobra.Command {
	var path string
	addConfigFlag(c, &path)
	c.RunE = func(c *cobra.Command, _ []string) error {
		t.Warn(config.Warnings(path)...)
		cfg, err := config.Load(path)
		if err != nil {
			return err
		}
		if err := module.Harden(); err != nil {
			t.Say("this process could not be hardened: %v", err)
		}
		if withoutModule, _ := c.Flags().GetBool("without-module"); !withoutModule { // false for a command without that flag
			if err := t.ConfirmPIN(cfg.PINWarning()); err != nil {
				return err
			}
		}
		if err := errors.Join(datadir.CheckLinks(cfg.Node.DataDir), datadir.CheckLinks(datadir.TokenDir(cfg.Module.SoftHSM2Conf))); err != nil {
			return err
		}
		answer, err := work(c.Context(), cfg)
		if err = errors.Join(err, datadir.HandOver(cfg)); err != nil || answer == nil {
			return err
		}
		return t.Print(answer)
	}
	return c
}

func newConfigCommand(t *term.Terminal) *cobra.Command {
	return newCommandGroup("config", "Check a node's configuration, or print an example", "",
		newConfigCheckCommand(t),
		newExampleCommand(t, "Print a commented configuration with every key", "  strongroom config example >n1.toml",
			config.Example))
}

// configVerdict is the answer of `config check`.
type configVerdict struct {
	Config        string `json:"config"`
	Node          string `json:"node"`
	Module        string `json:"module"`
	OK            bool   `json:"ok"` // a node starts
	ModuleWarning string `json:"module_warning,omitzero"`
	BackupWarning string `json:"backup_warning,omitzero"`
	NotChecked    string `json:"not_checked,omitzero"`
}

var errBackupsNotChecked = term.WithExit(term.ExitNotChecked,
	errors.New("the node can start, but this check couldn't show that its backups will work"))

func warnUnlessEmpty(t *term.Terminal, warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			t.Warn(warning)
		}
	}
}

func newConfigCheckCommand(t *term.Terminal) *cobra.Command {
	var withoutModule bool
	c := withNodeConfig(t, &cobra.Command{
		Use:   "check",
		Short: "Check the configuration, the files that it names, and the TPM or HSM",
		Long: `Run it as the service user, or as root if the module has its own user. It logs in to the module, so a
wrong PIN counts towards its lockout. The module isn't changed.

If a TPM holds no cluster keys yet, it also tests whether the TPM can run a node and rotate its keys. For that, it
stores keys and NV indexes in the TPM, and removes them.

If backups go to a bucket, it lists that bucket with this shell's HTTPS_PROXY and SSL_CERT_FILE, and writes nothing
there. A failure gives exit code 7, because the service may have other settings, and starts without its backups.`,
		Example: "  strongroom config check --config n1.toml",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		err := checkDataDir(cfg)
		storeErr := backups.CheckStore(ctx, cfg)
		var backupWarning string // a node starts and serves without its backups
		isStalled := errors.Is(storeErr, backups.ErrFolderStalled)
		if isStalled || errors.Is(storeErr, backups.ErrOnlyRootHasAccess) {
			backupWarning, storeErr = storeErr.Error(), nil
		}
		if isStalled {
			cfg.Backup.To = "" // otherwise, CheckService would hang there
		}

		err = errors.Join(err, checkListeners(cfg), cfg.CheckSecretEncodings(), storeErr)
		if withoutModule {
			warnUnlessEmpty(t, backupWarning, cfg.PINWarning())
			return nil, err
		}
		if err := errors.Join(err, cfg.CheckService()); err != nil {
			return nil, err
		}

		var notChecked string
		isBucket, bucketErr := backups.TryBucket(ctx, &cfg.Backup)
		if isBucket {
			notChecked = "writing, reading and deleting in the bucket; the service's own proxy and CA settings"
		}
		if bucketErr != nil {
			backupWarning = bucketErr.Error()
		}
		warnUnlessEmpty(t, backupWarning)

		report, err := modulecheck.Check(ctx, cfg, t.Say)
		if err != nil {
			return nil, fmt.Errorf("testing the module: %w", err)
		}
		warnUnlessEmpty(t, report.Warning)

		verdict := configVerdict{
			Config: cfg.Path(), Node: cfg.Node.ID, Module: report.Module, OK: true,
			ModuleWarning: report.Warning, BackupWarning: backupWarning, NotChecked: notChecked,
		}
		if backupWarning != "" {
			return nil, errors.Join(t.Print(verdict), errBackupsNotChecked)
		}
		return verdict, nil
	})
	c.Flags().BoolVar(&withoutModule, "without-module", false,
		"Skip the TPM or HSM and the bucket, try no PIN, and print only problems")
	return c
}

// checkDataDir finds what would keep this program from serving the node's data. A node without a cluster passes.
func checkDataDir(cfg *config.Config) error {
	id, err := datadir.ServingIdentity(cfg)
	if errors.Is(err, datadir.ErrNoIdentity) {
		return nil
	}
	if err != nil {
		return err
	}
	return datadir.CheckRollingUpgrade(cfg.Node.DataDir, id)
}

// checkListeners finds addresses that aren't those of this machine. It leaves the ports alone, because the node may be running.
func checkListeners(cfg *config.Config) (problems error) {
	for _, x := range [][2]string{
		{"cluster.listen", cfg.Cluster.Listen},
		{"api.listen", cfg.API.Listen},
		{"api.metrics_listen", cfg.API.MetricsListen},
		{"audit.public_listen", cfg.Audit.PublicListen},
	} {
		if host, _, _ := net.SplitHostPort(x[1]); host != "" {
			l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
			if err != nil {
				problems = errors.Join(problems, fmt.Errorf("%s: %q must be an address of this machine: %w", x[0], host, err))
				continue
			}
			_ = l.Close()
		}
	}
	return problems
}

// newExampleCommand returns a command that prints an example configuration.
func newExampleCommand(t *term.Terminal, short, example, text string) *cobra.Command {
	return &cobra.Command{
		Use:     "example",
		Short:   short,
		Example: example,
		RunE:    func(*cobra.Command, []string) error { return writeFileAnswer(t, fileAnswer{text: []byte(text)}) },
	}
}

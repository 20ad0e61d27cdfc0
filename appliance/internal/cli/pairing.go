package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/durable"
)

// Limits of the time for which a pairing code can be used.
const (
	defaultCodeLife = 24 * time.Hour
	maxCodeLife     = 7 * 24 * time.Hour
)

// pairFlags are those that `pair` and `setup --pair` share.
type pairFlags struct {
	newCode     bool
	validFor    time.Duration
	certificate string
}

func (p *pairFlags) addTo(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&p.newCode, "new-code", false, "Show a new pairing code; the old one stops working, also for the operator who has used it")
	f.Var(newDurationFlag(&p.validFor, defaultCodeLife), "valid-for", "Time in which an operator must use a new pairing code; at most 7d")
	f.StringVar(&p.certificate, "tpm-certificate", "", tpmCertificateHelp)
}

const tpmCertificateHelp = "File with the certificate of the TPM's endorsement key, PEM or DER; only if the TPM doesn't hold it"

// args returns the flags for a run of `pair`.
func (p *pairFlags) args() []string {
	return []string{fmt.Sprint("--new-code=", p.newCode), "--valid-for=" + p.validFor.String(), "--tpm-certificate=" + p.certificate}
}

func newPairCommand(t *term.Terminal, version string) *cobra.Command {
	var flags pairFlags
	c := withNodeConfig(t, &cobra.Command{
		Use:   "pair",
		Short: "Pair a node that is configured by hand; prefer 'setup --pair'",
		Long: `Prefer strongroom setup --pair, which also writes the configuration and starts the services. This command is for a
machine without the package or systemd.

Generates this node's keys in its TPM or HSM, and prints a pairing code. Give it to one operator. On their own machine, they use
it in strongroom cluster create, cluster restore or node admit. The command exits when this node is a member. Then start the
node with strongroom serve.

The first operator who uses the code claims the node. They alone can't give it the keys of a cluster: operators have to sign for it.

A TPM gets the cluster's approval key from the operator, in the file that module.approval_key names.
If the command stops, run it again: it continues with the same code.`,
		Example: "  strongroom pair --config n1.toml",
		PreRunE: func(c *cobra.Command, _ []string) error {
			if flags.validFor <= 0 || flags.validFor > maxCodeLife {
				return usageError(c, errors.New("--valid-for: must be more than 0, and at most 7d"))
			}
			path, _ := c.Flags().GetString("config")
			cfg, err := config.Read(path)
			if err != nil {
				return err
			}
			return bootstrap.ProvideApprovalKey(cfg.Module)
		},
	}, func(ctx context.Context, cfg *config.Config) (_ any, err error) {
		o := bootstrap.PairOptions{
			NewCode: flags.newCode, ValidFor: flags.validFor, Version: version, Progress: t.Say,
			ShowCode: func(code pairing.NodeCode) error { return handOutPairingCode(t, code) },
		}
		if flags.certificate != "" {
			if o.Certificate, err = readTPMCertificate(flags.certificate); err != nil {
				return nil, fmt.Errorf("--tpm-certificate: %w", err)
			}
		}
		return bootstrap.Pair(ctx, cfg, cfg.CommandLogger(t.Err), o)
	})
	flags.addTo(c)
	return c
}

// handOutPairingCode keeps the code, which is a secret, out of a job's output.
func handOutPairingCode(t *term.Terminal, code pairing.NodeCode) error {
	if t.SecretsDir == "" {
		return printCode(t, code.Text())
	}

	path := filepath.Join(t.SecretsDir, string(term.PairingCodeFile))
	if err := durable.WriteFile(path, []byte(code.Text()+"\n"), 0o600); err != nil {
		return fmt.Errorf("writing the pairing code: %w", err)
	}
	t.Say("the pairing code is in %s", path)
	return nil
}

// printCode writes a code alone on a line, so that it is easy to copy.
func printCode(t *term.Terminal, code string) error {
	if t.Format == "json" {
		return t.Print(struct {
			Code string `json:"code"`
		}{code})
	}
	_, err := fmt.Fprintln(t.Out, code)
	return err
}

// readCodes parses the codes in a command's arguments, or else those on stdin.
func readCodes(t *term.Terminal, c *cobra.Command, args []string) (pairing.Codes, error) {
	text, err := readPastedText(t, args, "paste the codes, and end with an empty line")
	if err != nil {
		return pairing.Codes{}, err
	}

	codes, err := pairing.ParseCodes(text)
	if err != nil {
		return codes, usageError(c, err)
	}
	return codes, nil
}

// readPastedText joins a command's arguments. Without any, it reads stdin up to an empty line. There, a line break
// inside a code doesn't end the command.
func readPastedText(t *term.Terminal, args []string, prompt string) (string, error) {
	text := strings.Join(args, " ")
	if len(args) == 0 && term.IsTerminal(t.In) {
		t.Say("%s", prompt)
	}

	for len(args) == 0 && len(text) <= pairing.MaxText {
		line, err := t.AnswerUpTo(pairing.MaxText)
		if err != nil {
			return "", err
		}
		if len(bytes.TrimSpace(line)) == 0 {
			break
		}
		text += string(line)
	}
	return text, nil
}

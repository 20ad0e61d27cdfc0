package cli

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/portal/push"
)

func newPortalCommand(t *term.Terminal) *cobra.Command {
	c := newConnectorCommand(t, connect.Portal)
	c.AddCommand(newTokenKeyCommand(t), newPushKeyCommand(t), newTextsCommand(t))
	return c
}

// The limits of --signs-in. In the shortest time, a portal on this machine publishes the key.
const minTokenKeyDelay, maxTokenKeyDelay = 5 * time.Second, 30 * 24 * time.Hour

func newTokenKeyCommand(t *term.Terminal) *cobra.Command {
	var request connect.PortalKeyRequest
	c := &cobra.Command{
		Use: "key [FILE]", Short: "Create the key that signs ID tokens, or schedule the next one",
		Long: `Generates the key in the TPM or HSM of [oidc.module], and writes its public key into public_keys_dir. With FILE, it writes
a private key there instead, for token_keys_file.

A portal's first key signs at once. A later one is published now, and signs in three days. Copy the file to all portals within
a day; they need no restart. While a key is scheduled, this command only shows it.`,
		Example: "  strongroom connect portal key\n  strongroom connect portal key /etc/strongroom/portal-tokens.pem",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return makeModuleTokenKey(t, request)
			}
			if slices.ContainsFunc([]string{"config", "signs-in", "owner-password-file"}, c.Flags().Changed) {
				return term.WithExit(term.ExitUsage, errors.New("--config, --signs-in and --owner-password-file are for a key in a module: leave out FILE"))
			}
			planned, err := oidc.PlanKey(args[0], time.Now())
			if err != nil {
				return err
			}
			return t.Print(planned)
		},
	}
	c.Flags().StringVar(&request.Config, "config", connect.Portal.PackagedConfig(), "Configuration of the portal (TOML)")
	c.Flags().DurationVar(&request.Delay, "signs-in", oidc.DefaultKeyDelay, "Time until the next key signs, from 5s to 720h; Entra ID needs 48h")
	c.Flags().StringVar(&request.OwnerPasswordFile, "owner-password-file", "", "File with the password of the TPM's owner hierarchy, if it has one")
	_ = c.MarkFlagFilename("config", "toml")
	return c
}

func makeModuleTokenKey(t *term.Terminal, request connect.PortalKeyRequest) error {
	if request.Delay < minTokenKeyDelay || request.Delay > maxTokenKeyDelay {
		return term.WithExit(term.ExitUsage, fmt.Errorf("--signs-in must be %v to %gh, not %v", minTokenKeyDelay, maxTokenKeyDelay.Hours(), request.Delay))
	}
	hardenAndCreateLogger(t, connect.Portal)
	t.Say("Asking the module. A chip can take long for a new key, and signs nothing meanwhile.")
	key, err := connect.MakePortalKey(request)
	if err != nil {
		return err
	}
	if key.IsNew {
		t.Say("Copy %s into the same folder of each other portal, before the key signs.", key.File)
	}
	return t.Print(key)
}

func newTextsCommand(t *term.Terminal) *cobra.Command {
	return &cobra.Command{
		Use: "texts LANGUAGE", Short: "Print a translation file, to customise texts or add a language",
		Long: `LANGUAGE is a tag such as de, it or pt-BR. Save the file under that name in the folder that texts_dir names. It contains the texts
of the pages, the app, push notifications, emails and SMS.`,
		Example: "  strongroom connect portal texts de >/etc/strongroom/texts/de.toml",
		RunE: func(_ *cobra.Command, args []string) error {
			example, err := texts.Example(args[0])
			if err != nil {
				return term.WithExit(term.ExitUsage, err)
			}
			return writeFileAnswer(t, fileAnswer{text: example})
		},
	}
}

func newPushKeyCommand(t *term.Terminal) *cobra.Command {
	return &cobra.Command{
		Use: "push-key FILE", Short: "Create the VAPID key for push notifications to trusted devices",
		Long: `Copy the file to all portals. If it exists, this command only shows its public key: with a new key, no device gets push notifications until
its app is opened again.`,
		Example: "  strongroom connect portal push-key /etc/strongroom/push.pem",
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := push.EnsureKeyFile(args[0])
			if err != nil {
				return err
			}
			return t.Print(struct {
				File      string `json:"file"`
				PublicKey string `json:"public_key"`
			}{args[0], key.Public()})
		},
	}
}

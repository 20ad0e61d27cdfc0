package cli

import (
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/appliance/internal/texts"
)

func newPortalCommand(t *term.Terminal) *cobra.Command {
	c := newConnectorCommand(t, connect.Portal)
	c.AddCommand(&cobra.Command{
		Use: "key FILE", Short: "Make the key that signs ID tokens, or plan the next one",
		Long: `A new file gets a key that signs at once. An existing file gets a key that is published now, and signs in three days.
Copy the file to all portals within a day; they need no restart. While a key is planned, this command only shows it.`,
		Example: "  strongroom connect portal key /etc/strongroom/portal-tokens.pem",
		RunE: func(_ *cobra.Command, args []string) error {
			planned, err := oidc.PlanKey(args[0], time.Now())
			if err != nil {
				return err
			}
			return t.Print(planned)
		},
	}, newPushKeyCommand(t), newTextsCommand(t))
	return c
}

func newTextsCommand(t *term.Terminal) *cobra.Command {
	return &cobra.Command{
		Use: "texts LANGUAGE", Short: "Print a file of texts to start from, to change some or to add a language",
		Long: `LANGUAGE is a tag such as de, it or pt-BR. Save the file under that name in the folder that texts_dir names. It has the texts
of the pages, the app, pushes, mails and text messages.`,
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
		Use: "push-key FILE", Short: "Make the VAPID key, with which the portal rings trusted devices",
		Long: `Copy the file to all portals. If it exists, this command only shows its public key: with a new key, no device rings until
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

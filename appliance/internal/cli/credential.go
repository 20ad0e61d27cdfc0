package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/invitation"
	"strongroom.internal/appliance/internal/base/certfile"
)

func newCredentialCommand(o *connection) *cobra.Command {
	var change wire.CredentialChange
	c := o.addRequestFlags(newCommandGroup("credential", "Manage the credentials of an account", `
A credential is anything that authenticates an account's owner: a device, an authenticator app, a passkey, a phone, a
trusted browser, an app password, backup codes or a recovery key. Users add passkeys in a browser.`,
		newCredentialAddCommand(o),
		&cobra.Command{
			Use:     "list ACCOUNT",
			Short:   "List the credentials of an account",
			Example: "  strongroom credential list alice",
			RunE: o.runRequest(func(q request) (any, error) {
				a, err := q.GetAccount(q.ctx, q.args[0])
				if err != nil {
					return nil, err
				}
				return a.Credentials, nil
			}),
		},
		addFieldFlags(&cobra.Command{
			Use:     "change ACCOUNT CREDENTIAL",
			Short:   "Rename a credential, or report a device or a passkey lost",
			Example: "  strongroom credential change alice x9d3hf6kq2wv7ran --state lost",
			RunE: o.runRequest(func(q request) (any, error) {
				return q.ChangeCredential(q.ctx, q.args[0], q.args[1], change)
			}),
		}, &change),
		newCredentialConfirmCommand(o), newCredentialRemoveCommand(o)))
	c.AddCommand(newCredentialSuspensionCommands(o)...)
	return c
}

// addCredentialCommand is a command that adds a credential of one kind.
type addCredentialCommand struct {
	command cobra.Command
	details any                             // the type with what is special about the kind; nil: nothing
	prepare func(*wire.NewCredential) error // says what the kind is, and reads what isn't a flag
}

func (k addCredentialCommand) build(o *connection) *cobra.Command {
	var r wire.NewCredential
	c := &k.command
	c.PreRunE = func(*cobra.Command, []string) error { return k.prepare(&r) }
	c.RunE = o.runRequest(func(q request) (any, error) { return q.AddCredential(q.ctx, q.args[0], r) })
	addFieldFlags(c, &r, "recovery_key", "backup_codes")
	if k.details != nil {
		addFieldFlags(c, k.details, "id", "name")
	}
	if c.Name() == "authenticator" || c.Name() == "device" {
		addInvitationFlags(o, c, &r)
	}
	return c
}

func newCredentialAddCommand(o *connection) *cobra.Command {
	var authenticator wire.Authenticator
	var phone wire.Phone
	var password wire.AppPassword
	return newCommandGroup("add", "Add a credential", `
An account that has a credential, a confirmed phone or protection needs a fresh second factor for this: finish a
sign-in with the purpose change (strongroom sign-in begin ACCOUNT --purpose change), and give its whole id in --step-up.
The permit of strongroom credential confirm --print-permit works too. Secrets are shown once, alone on stdout.`, newCredentialAddDeviceCommand(o), addCredentialCommand{
		command: cobra.Command{
			Use:   "authenticator ACCOUNT",
			Short: "Add an authenticator app, and show its seed once",
			Long: `Prints an otpauth URI. Anyone who sees it can generate codes. The policy has to allow it:
allow_reveal. With --output json, the response also contains a QR code (SVG). To add an existing seed, see strongroom
account import. The seed doesn't count as a factor until its first correct code: strongroom credential confirm.`,
			Example: `  strongroom credential add authenticator alice --issuer "Example Bank"`,
		},
		details: &authenticator,
		prepare: func(r *wire.NewCredential) error { r.Authenticator = &authenticator; return nil },
	}.build(o), addCredentialCommand{
		command: cobra.Command{
			Use:   "phone ACCOUNT",
			Short: "Add a phone, to which codes can be sent",
			Long: `Reads the number from stdin, in E.164 format. Then confirm the phone with the code that it gets
(strongroom credential confirm).`,
			Example: "  strongroom credential add phone alice --channel text",
		},
		details: &phone,
		prepare: func(r *wire.NewCredential) (err error) {
			r.Phone = &phone
			phone.Number, err = o.WireSecret("Number")
			return err
		},
	}.build(o), addCredentialCommand{
		command: cobra.Command{
			Use:   "app-password ACCOUNT",
			Short: "Add a password for a program that can't ask for a code, and show it once",
			Long: `The password grants access to its service without a second factor. The policy has to allow it:
allow_app_passwords. --expires-at also takes a duration from now.`,
			Example: "  strongroom credential add app-password alice --name Mail --service imap --expires-at 8760h",
		},
		details: &password,
		prepare: func(r *wire.NewCredential) error { r.AppPassword = &password; return nil },
	}.build(o), addCredentialCommand{
		command: cobra.Command{
			Use:   "backup-codes ACCOUNT",
			Short: "Create ten backup codes, and show them once",
			Long: `Each code works once, even on a locked account: strongroom account verify ACCOUNT --proof backup_code. A new set
revokes the old one. It always needs a fresh second factor in --step-up.`,
			Example: "  strongroom credential add backup-codes alice --step-up \"$id\"",
		},
		prepare: func(r *wire.NewCredential) error { r.BackupCodes = true; return nil },
	}.build(o), addCredentialCommand{
		command: cobra.Command{
			Use:     "recovery-key ACCOUNT",
			Short:   "Create a recovery key for two-step verification, and show it once",
			Long:    "It replaces the old key.",
			Example: "  strongroom credential add recovery-key alice",
		},
		prepare: func(r *wire.NewCredential) error { r.RecoveryKey = true; return nil },
	}.build(o))
}

func newCredentialAddDeviceCommand(o *connection) *cobra.Command {
	var device wire.Device
	var keyFile string
	c := addCredentialCommand{
		command: cobra.Command{
			Use:   "device ACCOUNT --public-key FILE",
			Short: "Add a trusted device by its public key",
			Long: `The device generates a P-256 key. The response contains the device's certificate, and its seed, sealed to that
key: only the device can decrypt it. It is JSON, for the device.`,
			Example: `  strongroom credential add device alice --public-key phone.pem --name "Alice's phone"`,
		},
		details: &device,
		prepare: func(r *wire.NewCredential) (err error) {
			o.Format = "json"
			r.Device = &device
			device.PublicKey, err = readPublicKey(keyFile)
			return err
		},
	}.build(o)
	c.Flags().StringVar(&keyFile, "public-key", "", "File with the P-256 key of the device (PKIX, PEM or DER)")
	_ = c.MarkFlagRequired("public-key")
	return c
}

func readPublicKey(path string) ([]byte, error) {
	key, err := certfile.ReadPublicKey(path)
	if err != nil {
		return nil, fmt.Errorf("reading the public key: %w", err)
	}
	return key, nil
}

func newCredentialConfirmCommand(o *connection) *cobra.Command {
	var r wire.Confirmation
	var resynchronise bool
	c := &cobra.Command{
		Use:   "confirm ACCOUNT CREDENTIAL",
		Short: "Confirm a new phone or authenticator with its code, or resynchronise an authenticator",
		Long: `Reads the code that was sent to a phone, or the first code of an authenticator, from stdin. To add another credential
right afterwards, such as a device, give --print-permit, and pass the permit in --step-up.

With --resynchronise, it reads two consecutive codes from an authenticator, one per line. Wrong codes count towards the
account's lockout.`,
		Example: `  strongroom credential confirm alice k2v5qhxn7ayd3wcr
  strongroom credential confirm alice c4tq7m2zyh5wn8kd --resynchronise`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			if !resynchronise {
				r.Code, err = o.WireSecret("Code")
				return err
			}
			for _, name := range []string{"First code", "Next code"} {
				code, err := o.WireSecret(name)
				if err != nil {
					return err
				}
				r.Codes = append(r.Codes, code)
			}
			return nil
		},
		RunE: o.runRequest(func(q request) (any, error) { return q.ConfirmCredential(q.ctx, q.args[0], q.args[1], r) }),
	}
	c.Flags().BoolVar(&resynchronise, "resynchronise", false,
		"Find the clock or counter of an authenticator by two codes")
	o.addPrintPermitFlag(c)
	return c
}

func newCredentialRemoveCommand(o *connection) *cobra.Command {
	var r wire.Removal
	var all wire.Removals
	var isProposed bool
	var supportCase wire.SupportCase
	c := &cobra.Command{
		Use:   "remove ACCOUNT [CREDENTIAL]",
		Short: "Remove a credential, or all browsers or app passwords",
		Long: `When the outcome is done, no node accepts the credential any more. A factor needs its owner's --step-up, and then the
last one that works can't be removed. Without the owner, as for a returned key fob, give --propose. That issues no
invitation. If it takes the last factor, the password alone doesn't sign in, and nothing can be added for removal_days.
` + proposeHelp,
		Example: `  strongroom credential remove alice x9d3hf6kq2wv7ran --step-up "$id"
  strongroom credential remove alice x9d3hf6kq2wv7ran --propose --tenant acme
  strongroom credential remove alice --kind app_password`,
		PreRunE: func(c *cobra.Command, args []string) error {
			if (all.Kind != "") == (len(args) == 2) {
				return usageError(c, errors.New("name a credential, or give --kind"))
			}
			if isProposed { // the signature confirms it
				return nil
			}
			if err := checkNoSupportCase(c, supportCase, "--propose"); err != nil {
				return err
			}

			if all.Kind != "" {
				return o.Confirm(args[0], fmt.Sprintf("This removes every %s of account %s.", all.Kind, args[0]))
			}
			return o.Confirm(args[1], fmt.Sprintf("This removes credential %s of account %s.", args[1], args[0]))
		},
	}
	c.RunE = o.runRequest(func(q request) (any, error) {
		switch {
		case isProposed:
			q.ctx = client.WithTenant(c.Context(), o.tenantHeader) // without a deadline: reading takes time
			return alreadyPrinted{}, o.proposeRemoval(q, supportCase)
		case all.Kind != "":
			return nil, q.RemoveCredentials(q.ctx, q.args[0], all)
		}

		answer, err := q.RemoveCredential(q.ctx, q.args[0], q.args[1], r)
		if name := wire.ProblemName(err); name == "step-up" || name == "last-factor" {
			o.Say("to remove a factor without its owner, give --propose")
		}
		return answer, err
	})

	addFieldFlags(addFieldFlags(c, &r), &all)
	c.Flags().BoolVar(&isProposed, "propose", false, proposeFlagHelp)
	c.MarkFlagsMutuallyExclusive("propose", "kind")
	addSupportCaseFlags(c, &supportCase)
	return c
}

// proposeRemoval proposes to remove the credential in a request's arguments.
func (o *connection) proposeRemoval(q request, supportCase wire.SupportCase) error {
	row := bulk.Name{Account: q.args[0], Credential: q.args[1]}
	batch := &bulk.Batch{Terminal: o.Terminal, Cluster: q.Client, Timeout: o.timeout, Rows: []bulk.Name{row}}
	removal := invitation.Reset{Remove: true, SupportCase: supportCase}
	return o.proposeToOfficers(q.ctx, &invitation.Delivery{Batch: batch}, removal)
}

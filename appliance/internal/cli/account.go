package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

func newAccountCommand(o *connection) *cobra.Command {
	var created wire.NewAccount
	var receipt string
	c := o.addRequestFlags(newCommandGroup("account", "Manage accounts, and verify their codes", "",
		addFieldFlags(&cobra.Command{
			Use:     "create ACCOUNT",
			Short:   "Create an account, or change its class",
			Long:    "Creates an account. An existing account is unchanged, except for its class.",
			Example: "  strongroom account create alice\n  strongroom account create tim --class child",
			RunE:    o.runRequest(func(q request) (any, error) { return q.PutAccount(q.ctx, q.args[0], created) }),
		}, &created),
		&cobra.Command{
			Use:     "get ACCOUNT",
			Short:   "Show an account, its credentials, its sessions and its open sign-ins",
			Example: "  strongroom account get alice",
			RunE:    o.runRequest(func(q request) (any, error) { return q.GetAccount(q.ctx, q.args[0]) }),
		},
		newAccountDeleteCommand(o), newAccountTurnOffCommand(o),
		&cobra.Command{
			Use:   "end-session ACCOUNT SESSION",
			Short: "Revoke one or all of a user's sessions",
			Long: "SESSION is an id that `strongroom account get` shows, or all.\n" +
				"A front-end, a verifier, an enroller, the help desk or one operator can do it.\n" +
				"With all, trusted browsers need a second factor again.\n" +
				"An application that is already open keeps its own session.",
			Example: "  strongroom account end-session alice all",
			RunE:    o.runRequest(func(q request) (any, error) { return q.EndSession(q.ctx, q.args[0], q.args[1]) }),
		},
		newAccountVerifyCommand(o),
		addOutFlag(&cobra.Command{
			Use:   "receipt ACCOUNT ENTRY",
			Short: "Prove that a response about an account is in the audit log",
			Long: `Writes a C2SP tlog-proof: the log entry that the response refers to, its inclusion proof and a signed
checkpoint. Anyone can check it offline with ` + "`strongroom audit receipt`" + `.`,
			Example: "  strongroom account receipt alice 4711 --out receipt",
			RunE: o.runRequest(func(q request) (any, error) {
				text, err := q.GetReceipt(q.ctx, q.args[0], q.args[1])
				return fileAnswer{receipt, text}, err
			}),
		}, &receipt),
		newAccountImportCommand(o), newConvertPhonesCommand(o),
		newAccountInviteCommand(o), newAccountListCommand(o), newAccountReportCommand(o),
		newAccountPassCommand(o), newAccountOfficerCommand(o), newAccountLinkCommand(o)))
	c.AddCommand(append(newAccountSuspensionCommands(o), newAccountResetCommands(o)...)...)
	return c
}

func newAccountVerifyCommand(o *connection) *cobra.Command {
	var r wire.Verification
	var receipt string
	var isRenamed bool
	proofs := map[string]*wire.Secret{
		"code": &r.Code, "password_and_code": &r.PasswordAndCode, "app_password": &r.AppPassword,
		"backup_code": &r.BackupCode, "recovery_key": &r.RecoveryKey,
	}
	proof := "code"
	c := addFieldFlags(&cobra.Command{
		Use:   "verify ACCOUNT",
		Short: "Verify a code for an account",
		Long: `Reads a code from stdin, or from the terminal without echo, and prints the outcome. This is one
attempt. Exit code 4: the code was not accepted, or the account's owner was renamed. Exit code 1 can mean that the
outcome is unknown: repeat it with the same --idempotency-key.`,
		Example: `  oathtool --totp -b @seed | strongroom account verify alice
  strongroom account verify alice --sign-in "$id" --receipt receipt
  strongroom account verify alice --proof app_password --service imap --address 192.0.2.7`,
		PreRunE: func(c *cobra.Command, _ []string) (err error) {
			secret := proofs[proof]
			if secret == nil {
				return usageError(c, errors.New("--proof must be code, password_and_code, app_password, backup_code or recovery_key"))
			}
			*secret, err = o.WireSecret(strings.ReplaceAll(proof, "_", " "))
			return err
		},
		RunE: o.runRequest(func(q request) (any, error) {
			r.Receipt = receipt != ""
			answer, err := q.Verify(q.ctx, q.args[0], r)
			if err != nil {
				return nil, err
			}
			isRenamed = answer.Renamed
			if receipt == "" {
				return answer, nil
			}

			// The code is spent: the outcome is printed whatever becomes of the file.
			if answer.Receipt == "" {
				o.Say("there is no receipt yet, or this tenant gets none for such an outcome")
			} else if err := writeFileAnswer(o.Terminal, fileAnswer{receipt, []byte(answer.Receipt)}); err != nil {
				o.Say("%v", err)
			}
			answer.Receipt = ""
			return answer, nil
		}),
		PostRunE: func(*cobra.Command, []string) error {
			if !isRenamed {
				return nil
			}
			return term.WithExit(term.ExitRefused, errors.New("the proof is right, but the account's owner was renamed, "+
				"and somebody else may have this name now: don't let the user in"))
		},
	}, &r, "receipt", "passkey", "remember")
	o.addPrintPermitFlag(c)
	c.Flags().StringVar(&proof, "proof", proof,
		"What is on stdin: code, password_and_code, app_password, backup_code or recovery_key")
	c.Flags().StringVar(&receipt, "receipt", "",
		"New file for the proof that the attempt is in the log (C2SP tlog-proof)")
	_ = c.MarkFlagFilename("receipt")
	return c
}

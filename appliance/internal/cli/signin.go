package cli

import (
	"crypto/rand"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
)

func newSignInCommand(o *connection) *cobra.Command {
	var waited wire.SignInQuery
	return o.addRequestFlags(newCommandGroup("sign-in", "Begin, follow and cancel sign-ins", `
A front-end begins a sign-in when it has checked the password. The trusted devices then prompt their owner. The code that
they show, or that a phone gets, finishes the sign-in: strongroom account verify ACCOUNT --sign-in ID. To try all of
it in a terminal, see strongroom device.`,
		newSignInBeginCommand(o),
		addFieldFlags(&cobra.Command{
			Use:     "get ACCOUNT SIGN-IN",
			Short:   "Show a sign-in, or wait until its owner has decided",
			Example: "  strongroom sign-in get alice mfzgk5dfon2gs3th --wait 30",
			PreRun:  func(*cobra.Command, []string) { o.timeout += time.Duration(waited.Wait) * time.Second },
			RunE: o.runRequest(func(q request) (any, error) {
				return q.GetSignIn(q.ctx, q.args[0], q.args[1], waited)
			}),
		}, &waited),
		&cobra.Command{
			Use:     "cancel ACCOUNT SIGN-IN",
			Short:   "Cancel a sign-in and its codes",
			Example: "  strongroom sign-in cancel alice mfzgk5dfon2gs3th",
			RunE: o.runRequest(func(q request) (any, error) {
				return nil, q.CancelSignIn(q.ctx, q.args[0], q.args[1])
			}),
		}))
}

func newSignInBeginCommand(o *connection) *cobra.Command {
	var r wire.NewSignIn
	var newDevice wire.Device
	var trusted string
	c := &cobra.Command{
		Use:   "begin ACCOUNT",
		Short: "Begin a sign-in",
		Example: `  strongroom sign-in begin alice --name "Alice's new Mac" --platform macOS --address 203.0.113.7
  strongroom sign-in begin alice --device phone.json`,
		PreRunE: func(*cobra.Command, []string) error {
			if newDevice.Name+newDevice.Kind+newDevice.Model+newDevice.Platform+newDevice.SystemVersion != "" {
				r.Device = &newDevice
			}
			if trusted == "" {
				return nil
			}
			d, err := readDeviceFile(trusted)
			if err != nil {
				return err
			}
			challenge := []byte(rand.Text())
			at, signature, err := d.key.ProveTrust(d.binding(), challenge, time.Now())
			r.Signed = &wire.Signed{By: d.Binding.Credential, Signature: signature, TimeMS: at, Challenge: challenge}
			return err
		},
		RunE: o.runRequest(func(q request) (any, error) { return q.BeginSignIn(q.ctx, q.args[0], r) }),
	}
	addFieldFlags(c, &r, "mark")
	addFieldFlags(c, &newDevice, "id", "serial")
	c.Flags().StringVar(&trusted, "device", "",
		"File of the trusted device on which the user signs in: no code is needed")
	_ = c.MarkFlagFilename("device", "json")
	return c
}

func newRecoveryCommand(o *connection) *cobra.Command {
	return o.addRequestFlags(newCommandGroup("recovery", "Start, show and withdraw account recoveries", `
A recovery is for a user who has no device and no phone. It waits for days, and every device and phone is notified. No
command makes it faster: its date follows from its start, from the policy of that day, and from the evidence that the
user gives to the front-end.`,
		&cobra.Command{
			Use:     "start ACCOUNT",
			Short:   "Start a recovery",
			Example: "  strongroom recovery start alice",
			RunE:    o.runRequest(func(q request) (any, error) { return q.StartRecovery(q.ctx, q.args[0]) }),
		},
		&cobra.Command{
			Use:     "get ACCOUNT [RECOVERY]",
			Short:   "Show a recovery, with an explanation that the help desk can read out",
			Long:    "Without the id of a recovery, it shows the newest one. The certificate of a help desk is enough.",
			Example: "  strongroom recovery get alice",
			RunE: o.runRequest(func(q request) (any, error) {
				return q.GetRecovery(q.ctx, q.args[0], append(q.args, "latest")[1])
			}),
		},
		&cobra.Command{
			Use:     "withdraw ACCOUNT RECOVERY",
			Short:   "Withdraw a recovery, for the user who started it",
			Example: "  strongroom recovery withdraw alice mfzgk5dfon2gs3th",
			RunE: o.runRequest(func(q request) (any, error) {
				return nil, q.WithdrawRecovery(q.ctx, q.args[0], q.args[1])
			}),
		}))
}

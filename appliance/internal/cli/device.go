package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/text"
)

func newDeviceCommand(o *connection) *cobra.Command {
	return o.addRequestFlags(newCommandGroup("device", "Act as a trusted device: show codes, and allow or deny sign-ins", `
FOR TRIALS AND TESTS: the key of this device is in an unencrypted file. A real device keeps its key in hardware.

Try a whole sign-in in two terminals. In the first one, be Alice's phone:

  strongroom account create alice
  strongroom device enrol alice --out phone.json
  strongroom device answer phone.json

In the second one, sign in on a new Mac, and send the code that the phone shows:

  strongroom sign-in begin alice --name "Alice's new Mac"
  strongroom device enrol alice --sign-in ID --out mac.json

The Mac is trusted now, and needs no code any more:

  strongroom sign-in begin alice --device mac.json`,
		newDeviceEnrolCommand(o), newDeviceCodeCommand(o), newDeviceAnswerCommand(o)))
}

// deviceFile is a device. Its seed isn't in it: it is opened for each code.
type deviceFile struct {
	Warning string       `json:"warning"`
	Key     []byte       `json:"key"` // PKCS #8
	Binding wire.Binding `json:"binding"`

	key *device.Key
}

const deviceWarning = "A device for trials and tests: its key is in this file, in clear."

func readDeviceFile(path string) (*deviceFile, error) {
	raw, err := textfile.Read(path, textfile.Small)
	if err != nil {
		return nil, fmt.Errorf("reading the device: %w", err)
	}
	if err := text.CheckUTF8(raw); err != nil {
		return nil, fmt.Errorf("reading the device: %s: %w", path, err)
	}

	d := &deviceFile{}
	if json.Unmarshal(raw, d) == nil {
		d.key, err = device.ParseKey(d.Key)
	}
	if d.key == nil || err != nil {
		return nil, fmt.Errorf("reading the device: %s was not written by `strongroom device enrol`", path)
	}
	return d, nil
}

func (d *deviceFile) binding() device.Binding {
	return device.Binding{
		Tenant: d.Binding.Tenant, Account: d.Binding.Account, Credential: d.Binding.Credential,
		Version: d.Binding.Version,
	}
}

func newDeviceEnrolCommand(o *connection) *cobra.Command {
	var out, signIn string
	var code wire.Secret
	r := wire.NewCredential{Device: &wire.Device{Name: "A terminal"}}
	c := &cobra.Command{
		Use:   "enrol ACCOUNT --out FILE",
		Short: "Create a trusted device, and add it to an account",
		Long: `Generates a key and stores it in a file. With --sign-in, it reads the code of that sign-in from stdin: if
the code is right, the sign-in is accepted and the device is trusted, in one step.`,
		Example: `  strongroom device enrol alice --out phone.json
  strongroom device enrol alice --sign-in mfzgk5dfon2gs3th --out mac.json`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			if _, err := os.Lstat(out); !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("%s exists already; give another --out", out)
			}
			if signIn != "" {
				code, err = o.WireSecret("Code")
			}
			return err
		},
		RunE: o.runRequest(func(q request) (any, error) {
			key, err := device.NewKey()
			if err != nil {
				return nil, err
			}
			d := deviceFile{Warning: deviceWarning, key: key}
			if d.Key, err = key.MarshalPrivate(); err != nil {
				return nil, err
			}
			r.Device.PublicKey = key.Public()
			var answer *wire.Answer
			if signIn == "" {
				answer, err = q.AddCredential(q.ctx, q.args[0], r)
			} else {
				answer, err = q.Verify(q.ctx, q.args[0], wire.Verification{Code: code, SignIn: signIn, Trust: &r})
			}
			if err != nil || answer.Issued == nil || answer.Issued.Binding == nil {
				return answer, err
			}
			d.Binding = *answer.Issued.Binding
			raw, err := json.MarshalIndent(d, "", "\t")
			if err != nil {
				return nil, err
			}
			o.Say("%s", deviceWarning)
			return answer, durable.WriteFile(out, append(raw, '\n'), 0o600)
		}),
	}
	addFieldFlags(c, r.Device, "id")
	c.Flags().StringVar(&out, "out", "", "New file for the device")
	c.Flags().StringVar(&signIn, "sign-in", "", "Id of a sign-in, to finish it with its code")
	_ = c.MarkFlagRequired("out")
	return c
}

func newDeviceCodeCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "code FILE",
		Short:   "Show the device's current code",
		Long:    "It needs no network. A code is shown for 30 s.",
		Example: "  strongroom device code phone.json | strongroom account verify alice",
		RunE: func(_ *cobra.Command, args []string) error {
			d, err := readDeviceFile(args[0])
			if err != nil {
				return err
			}
			if d.Binding.Wrapped == nil {
				return errors.New("this device may not show codes: its operating system is older than the tenant's " +
					"policy allows")
			}
			b := d.Binding
			seed, err := d.key.OpenSeed(d.binding(), device.Envelope{Format: b.Format, Ephemeral: b.Ephemeral, Wrapped: b.Wrapped})
			if err != nil {
				return err
			}
			code, left := seed.Code(time.Now())
			return o.Print(struct {
				Code    wire.Secret `json:"code"`
				Seconds int         `json:"seconds_left"`
			}{wire.NewSecret(code), int(left / time.Second)})
		},
	}
}

func newDeviceAnswerCommand(o *connection) *cobra.Command {
	var count int
	c := &cobra.Command{
		Use:   "answer FILE",
		Short: "Wait for sign-ins, ask Allow or Don't Allow, and show the code",
		Long: `Waits until someone signs in elsewhere, and asks about it. Type allow or deny; or not_me, if someone
else knows the password. After allow, it prints the code for the sign-in. Ctrl-C stops it.

The front-end's certificate relays the notices and the signed decisions, as a real front-end does.`,
		Example: "  strongroom device answer phone.json\n  echo allow | strongroom device answer phone.json --count 1",
		RunE: func(c *cobra.Command, args []string) error {
			d, err := readDeviceFile(args[0])
			if err != nil {
				return err
			}
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			a := signInResponder{o, d, cluster, nil}
			err = a.run(c.Context(), count)
			if c.Context().Err() != nil {
				return nil
			}
			return err
		},
	}
	c.Flags().IntVar(&count, "count", 0, "Stop after this many sign-ins; 0 for no limit")
	return c
}

// signInResponder is a device that waits for sign-ins.
type signInResponder struct {
	*connection
	device       *deviceFile
	cluster      *client.Client
	askedSignIns []string // ids of sign-ins
}

// run asks about the sign-ins of the account that are open, and then again after each notice of a new one. It looks now
// and then without a notice too, because a sign-in can begin just before the stream does.
func (a *signInResponder) run(ctx context.Context, count int) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	begun := make(chan struct{}, 1)
	go func() {
		stop(a.cluster.Notices(ctx, "", func(e client.NoticeEvent) error {
			if e.Missed || e.Notice.Type == wire.NoticeSignInBegun &&
				e.Notice.Data.Account == a.device.Binding.Account {
				select {
				case begun <- struct{}{}:
				default:
				}
			}
			return nil
		}))
	}()
	a.Say("waiting for sign-ins of %s", a.device.Binding.Account)
	look := time.NewTicker(3 * time.Second)
	defer look.Stop()
	for {
		account, err := a.cluster.GetAccount(ctx, a.device.Binding.Account)
		if err != nil {
			return err
		}
		for _, x := range account.SignIns {
			if x.State != wire.SignInOpen || !x.Devices || slices.Contains(a.askedSignIns, x.ID) {
				continue
			}
			a.askedSignIns = append(a.askedSignIns, x.ID)
			var problem *client.Problem // such as a sign-in that ended meanwhile
			if err := a.promptAndDecide(ctx, &x); errors.As(err, &problem) {
				a.Say("%v", err)
			} else if err != nil {
				return err
			}
			if len(a.askedSignIns) == count {
				return nil
			}
		}
		select {
		case <-begun:
		case <-look.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// promptAndDecide has the owner decide about a sign-in, signs the decision, and prints the code.
func (a *signInResponder) promptAndDecide(ctx context.Context, x *wire.SignIn) error {
	a.Tell(struct {
		SignIn string       `json:"sign_in"`
		Device *wire.Device `json:"device,omitzero"`
		Place  *wire.Place  `json:"place,omitzero"`
	}{x.ID, x.Device, x.Place})
	s := device.SignIn{
		Tenant: a.device.Binding.Tenant, Account: a.device.Binding.Account, ID: x.ID, Nonce: x.Nonce,
		Device: a.device.Binding.Credential,
	}
	choice, err := a.Choose("Somebody signs in as "+s.Account, wire.Allow, wire.Deny, device.NotMe)
	if err != nil {
		return err
	}
	var d device.Decision
	if choice == device.NotMe {
		choice = wire.Deny
		d, err = a.device.key.Deny(s, device.NotMe, time.Now())
	} else {
		d, err = a.device.key.Decide(s, choice == wire.Allow, time.Now())
	}
	if err != nil {
		return err
	}
	r := wire.Decision{
		Decision: choice, Reason: d.Reason,
		Signed: &wire.Signed{By: s.Device, Signature: d.Signature, TimeMS: d.TimeMS},
	}
	answer, err := a.cluster.DecideSignIn(ctx, s.Account, s.ID, r)
	if err != nil {
		return err
	}
	if answer.SealedCode == nil {
		a.Say("%s", answer.Outcome)
		return nil
	}
	code, err := a.device.key.OpenCode(s, answer.CodeNumber, answer.SealedCode)
	if err != nil {
		return err
	}
	return a.Print(struct {
		Code wire.Secret `json:"code"`
	}{wire.NewSecret(code)})
}

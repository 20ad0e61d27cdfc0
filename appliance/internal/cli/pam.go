package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/radius"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/hsm/otp"
)

// The lines that pam_strongroom.so reads. Everything else that this command prints goes to the system's log.
const (
	pamAsk         = "code?"
	pamAccepted    = "accepted"
	pamRefused     = "refused"
	pamUnavailable = "unavailable" // trying again later can help
	pamPassword    = "password"    // followed by its length in bytes
)

// pamLogin is one attempt of one person.
type pamLogin struct {
	*connection
	client.Prompt
	accepts []string
	split   int
}

func newPAMCommand(o *connection) *cobra.Command {
	l := pamLogin{connection: o}
	c := &cobra.Command{
		Use:   "pam --account NAME",
		Short: "Ask one person for a code or an app password, for SSH, sudo and mail",
		Long: `The module pam_strongroom.so runs this command. Run it yourself to try the configuration before you change PAM.

It prints "code?", reads a line from stdin, and prints "accepted" or "refused". If the cluster can't be reached, it prints
"unavailable". After an error that waiting doesn't cure, it prints none of these. Exit code 4: the person was refused.`,
		Example: "  strongroom connect pam --client-config /etc/strongroom/pam.toml --account alice",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := l.validate(); err != nil {
				return term.WithExit(term.ExitUsage, err)
			}
			if l.split != 0 {
				return l.printPasswordLength()
			}
			err := l.authenticate(c.Context())
			fmt.Fprint(o.Out, verdictLine(err))
			return err
		},
	}
	f := c.Flags()
	f.StringVar(&l.Account, "account", "", "Name of the account: the name of the user")
	f.StringVar(&l.Service, "service", "login", "Name of the PAM service, which trusted devices show, and to which app passwords can be bound")
	f.StringVar(&l.Address, "address", "", "IP address of the person; a host name is ignored")
	f.StringSliceVar(&l.accepts, "accepts", []string{string(radius.Challenge)},
		"What people type: challenge (a code, after their devices or phone were told), or one or both of code and app_password")
	f.IntVar(&l.split, "split", 0, "Only print the length of the password in a text that ends with a code of this many digits, 6 to 8")
	_ = c.MarkFlagRequired("account")
	return o.addConnectionFlags(c)
}

func (l *pamLogin) acceptsForm(f radius.Form) bool { return slices.Contains(l.accepts, string(f)) }

func (l *pamLogin) validate() error {
	if l.split != 0 && (l.split < otp.MinDigits || l.split > otp.MaxDigits) {
		return fmt.Errorf("--split: must be 6, 7 or 8, not %d", l.split)
	}
	other := func(f string) bool { return f != string(radius.Code) && f != string(radius.AppPassword) }
	if len(l.accepts) == 0 || slices.ContainsFunc(l.accepts, other) && !slices.Equal(l.accepts, []string{string(radius.Challenge)}) {
		return fmt.Errorf(`--accepts: must be challenge, or one or both of code and app_password, not %q. For password_and_code, see `+
			`"Password and code in one field" in pam.md`, l.accepts)
	}
	return nil
}

// verdictLine returns the line for the result of an attempt, or "" after an error that waiting doesn't cure.
func verdictLine(err error) string {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	problem, decided := errors.AsType[*client.Problem](err)
	switch {
	case err == nil:
		return pamAccepted + "\n"
	case term.ExitCode(err) == term.ExitRefused, decided && (problem.Named("invalid") || problem.Named("ended")):
		return pamRefused + "\n"
	case !untrusted && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnknownOutcome)):
		return pamUnavailable + "\n"
	}
	return ""
}

// authenticate returns nil only if the cluster accepts the person.
func (l *pamLogin) authenticate(ctx context.Context) error {
	cluster, _, err := l.connect()
	if err != nil {
		return err
	}
	defer cluster.Close()
	signIn := ""
	if l.acceptsForm(radius.Challenge) {
		host, _ := os.Hostname()
		prompt := l.Prompt
		prompt.Service = fmt.Sprintf("%.16s on %.40s", l.Service, host)
		x, err := cluster.AskForCode(ctx, prompt)
		if err != nil {
			return err
		}
		if client.TakesNoCode(x) {
			return term.WithExit(term.ExitRefused, fmt.Errorf("account %q: it or its tenant takes only passkeys, or there is no such account", l.Account))
		}
		signIn = x.ID
	}
	why := "the text has a form that isn't accepted here"
	// People also type their password here by mistake. It doesn't leave the machine.
	if proof, ok := l.parseProof(l.promptForCode()); ok {
		proof.SignIn = signIn
		answer, err := cluster.Verify(ctx, l.Account, proof)
		if err != nil || answer.Outcome == wire.Accepted {
			return err
		}
		why = "the outcome is " + answer.Outcome
	}
	if signIn != "" {
		_ = cluster.CancelSignIn(ctx, l.Account, signIn) // the next try begins another one
	}
	return term.WithExit(term.ExitRefused, fmt.Errorf("account %q: %s", l.Account, why))
}

// promptForCode returns an empty secret if the person doesn't answer.
func (l *pamLogin) promptForCode() wire.Secret {
	fmt.Fprintln(l.Out, pamAsk)
	text, _ := l.WireSecret("Code")
	return text
}

func (l *pamLogin) parseProof(text wire.Secret) (wire.Verification, bool) {
	if password, err := typed.ParseAppPassword(text.Reveal()); err == nil && l.acceptsForm(radius.AppPassword) {
		password.Destroy()
		proof := wire.Verification{AppPassword: text, Service: l.Service}
		if address, err := netip.ParseAddr(l.Address); err == nil {
			proof.Address = address.Unmap().WithZone("").String()
		}
		return proof, true
	}
	proof, ok := typed.ParseProof(text.Reveal())
	return proof, ok && (l.acceptsForm(radius.Code) || l.acceptsForm(radius.Challenge))
}

// printPasswordLength lets another module check the password before the cluster sees the code.
func (l *pamLogin) printPasswordLength() error {
	password, _, ok := typed.SplitCode(l.promptForCode().Reveal(), l.split)
	if !ok {
		fmt.Fprintln(l.Out, pamRefused)
		return term.WithExit(term.ExitRefused, fmt.Errorf("account %q: the text is not a password with a code at its end", l.Account))
	}
	_, err := fmt.Fprintln(l.Out, pamPassword, len(password))
	return err
}

// Package pam asks one person for a code or an app password, and has the cluster verify it. The module pam_strongroom.so runs
// it as `strongroom connect pam`, and reads its verdict from stdout.
package pam

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/hsm/otp"
)

// The lines that pam_strongroom.so reads. Everything else that this command prints goes to the system's log.
const (
	lineAsk         = "code?" // with Explain, a space and a text for the person can follow
	lineAgain       = "again" // followed by the id of the sign-in: run the command again with it
	lineAccepted    = "accepted"
	lineRefused     = "refused"
	lineUnavailable = "unavailable" // trying again later can help
	linePassword    = "password"    // followed by its length in bytes

	// With Explain, one of these can follow lineUnavailable. An earlier module only logs it.
	lineBusy    = "busy"
	lineUnknown = "unknown" // the code may be spent
)

// Login is one attempt of one person.
type Login struct {
	*term.Terminal
	client.Prompt
	Accepts []string // what people may type: the names of radius.Form
	Split   int      // if not 0, the digits of a code that follows a password; then the cluster isn't asked
	// Explain says that the caller shows the text after the question, and knows the line "again".
	Explain bool
	// TextFor is the id of an open sign-in, whose owner has asked for a text message in an earlier run.
	TextFor string
	// Connect returns a client of the cluster. Login closes it.
	Connect func() (*client.Client, error)
	// ReadDirectory returns the directory in which Account is looked up as a login. It and its result may be nil.
	ReadDirectory func() (*directory.Directory, error)
	// ReadNameRules returns how Account becomes the name of an account. It may be nil.
	ReadNameRules func() (typed.NameRules, error)

	typedName string               // for messages: Account becomes the name of the person's account
	directory *directory.Directory // nil without one
	person    directory.Person     // as it has found them

	hasSentCode bool // which the cluster spends, unlike an app password
}

// DescribeService describes a PAM service for access rules. The person's address is the item PAM_RHOST.
func DescribeService(name string) access.Application {
	isLocal := slices.Contains([]string{"sudo", "sudo-i", "su", "su-l"}, name)
	application := access.DescribeService(name, !isLocal)
	application.Methods = append([]string{wire.MethodAppPassword}, application.Methods...)
	return application
}

// Run asks the person, and prints the verdict. With Split, it only prints the length of the password.
func (l *Login) Run(ctx context.Context) error {
	if err := l.validate(); err != nil {
		return term.WithExit(term.ExitUsage, err)
	}
	l.typedName = l.Account
	if l.Split != 0 {
		return l.printPasswordLength()
	}
	err := l.authenticate(client.WithOneRound(ctx))
	if problem, is := errors.AsType[*client.Problem](err); is && problem.Named("refused-by-rule") {
		err = l.refuse("an access rule refuses the method")
	}
	if request, is := errors.AsType[textRequest](err); is {
		fmt.Fprintln(l.Out, lineAgain, request.signIn)
		return term.WithExit(term.ExitRefused, err)
	}
	fmt.Fprint(l.Out, verdictLine(err))
	if l.Explain && verdictLine(err) == lineUnavailable+"\n" {
		fmt.Fprint(l.Out, l.causeLine(err))
	}
	return err
}

// causeLine returns the line that tells the module what to advise after an outage; empty for the general advice.
func (l *Login) causeLine(err error) string {
	switch {
	case l.hasSentCode && errors.Is(err, client.ErrUnknownOutcome):
		return lineUnknown + "\n"
	case errors.Is(err, client.ErrOverloaded):
		return lineBusy + "\n"
	}
	return ""
}

// textRequest ends a run in which the person has asked for a text message. The module reads one text in each run.
type textRequest struct{ signIn string }

func (textRequest) Error() string { return "the person asks for a text message" }

func (l *Login) acceptsForm(f radius.Form) bool { return slices.Contains(l.Accepts, string(f)) }

func (l *Login) validate() error {
	if l.Split != 0 && (l.Split < otp.MinDigits || l.Split > otp.MaxDigits) {
		return fmt.Errorf("--split: must be 6, 7 or 8, not %d", l.Split)
	}
	other := func(f string) bool { return f != string(radius.Code) && f != string(radius.AppPassword) }
	if len(l.Accepts) == 0 || slices.ContainsFunc(l.Accepts, other) && !slices.Equal(l.Accepts, []string{string(radius.Challenge)}) {
		return fmt.Errorf(`--accepts: must be challenge, or one or both of code and app_password, not %q. For password_and_code, see `+
			`"Password and code in one field" in pam.md`, l.Accepts)
	}
	if l.TextFor != "" && !l.acceptsForm(radius.Challenge) {
		return errors.New("--text-for: can only be used with --accepts challenge")
	}
	return nil
}

// verdictLine returns the line for the result of an attempt, or "" after an error that waiting doesn't cure.
func verdictLine(err error) string {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	problem, decided := errors.AsType[*client.Problem](err)
	switch {
	case err == nil:
		return lineAccepted + "\n"
	case term.ExitCode(err) == term.ExitRefused, decided && (problem.Named("invalid") || problem.Named("ended")):
		return lineRefused + "\n"
	case errors.Is(err, errNoDirectory), !untrusted && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnknownOutcome)):
		return lineUnavailable + "\n"
	}
	return ""
}

// authenticate asks the user for a second factor and verifies it. It returns nil only if the cluster accepts the user.
func (l *Login) authenticate(ctx context.Context) error {
	cluster, err := l.Connect()
	if errors.Is(err, fs.ErrPermission) {
		return errors.New("this machine's key can't be read: the service has to run as root")
	}
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := l.findAccount(ctx, cluster); err != nil {
		return err
	}
	if ctx, err = l.applyRules(ctx, cluster); err != nil {
		return err
	}

	signIn, explanation, err := l.openSignIn(ctx, cluster)
	if err != nil {
		return err
	}
	text := l.promptForCode(explanation)
	if l.Explain && signIn != "" && l.TextFor == "" && client.IsTextRequest(text.Reveal()) {
		return textRequest{signIn}
	}
	why := "the text has a form that isn't accepted here"
	if text.IsZero() { // pam_strongroom.so logs why it has withheld a text
		why = "no code has arrived"
	}
	// People also type their password here by mistake. It doesn't leave the machine.
	if proof, ok := l.parseProof(text); ok {
		proof.SignIn, l.hasSentCode = signIn, proof.AppPassword.IsZero()
		asking := client.WithAddress(client.WithService(ctx, l.Service), l.Address)
		answer, err := cluster.Verify(asking, l.Account, proof)
		if err == nil && answer.Renamed && l.directory == nil {
			return l.refuse(client.RenamedReason)
		}
		if err != nil || answer.Outcome == wire.Accepted {
			return err
		}
		why = cluster.ExplainOutcome(ctx, l.Account, answer.Outcome)
		if why == answer.Outcome {
			why = "the outcome is " + why
		}
	}
	if signIn != "" {
		_ = cluster.CancelSignIn(ctx, l.Account, signIn) // the next try begins another one
	}
	return l.refuse(why)
}

// errNoDirectory lets the module tell an outage from a refusal.
var errNoDirectory = errors.New("the directory could not be asked")

// findAccount replaces the login by its person's account. Somebody whom the directory refuses is still asked for a code.
// Otherwise, the prompt would tell a stranger who works here.
func (l *Login) findAccount(ctx context.Context, cluster *client.Client) (err error) {
	var rules typed.NameRules
	if l.ReadNameRules != nil {
		if rules, err = l.ReadNameRules(); err != nil {
			return err
		}
	}
	if l.ReadDirectory != nil {
		if l.directory, err = l.ReadDirectory(); err != nil {
			return err
		}
	}
	if l.directory != nil {
		l.directory.DeferGroups()
	}

	gate := &access.Gate{Cluster: cluster, Directory: l.directory}
	l.person, l.Account, err = gate.FindAccount(ctx, l.typedName, rules)
	if refusal := directory.RefusalOf(err); refusal != "" {
		l.promptForCode("")
		return l.refuse(string(refusal))
	}
	if err != nil && l.person.DN == "" { // otherwise, it is the cluster's error
		return explainDirectoryFailure(err)
	}
	return err
}

// applyRules returns the context with which the cluster enforces the access rules. As in findAccount, somebody whom
// they refuse is still asked for a code.
func (l *Login) applyRules(ctx context.Context, cluster *client.Client) (context.Context, error) {
	gate := &access.Gate{Cluster: cluster, Directory: l.directory}
	list, err := gate.FetchRules(ctx)
	if err != nil {
		return ctx, err
	}

	request := access.Request{
		Application: DescribeService(l.Service), Person: l.person, Address: access.ParseAddress(l.Address),
	}
	ctx, refusal, err := gate.Admit(ctx, list, request, l.Account)
	if err != nil {
		return ctx, explainDirectoryFailure(err)
	}
	if refusal.Cause != access.NotRefused {
		l.promptForCode("")
		return ctx, l.refuse(refusal.Reason)
	}
	return ctx, nil
}

// explainDirectoryFailure marks an error as an outage only if no server answers. A wrong certificate, password or base doesn't heal by
// waiting. It keeps only the error's text, because a TLS or network error would get the advice that is meant for nodes.
func explainDirectoryFailure(err error) error {
	if directory.IsOutage(err) {
		return fmt.Errorf("%w: %s", errNoDirectory, err.Error())
	}
	return fmt.Errorf("ldap: %s", err.Error())
}

func (l *Login) refuse(why string) error {
	return term.WithExit(term.ExitRefused, fmt.Errorf("account %q: %s", l.typedName, why))
}

// openSignIn tells the person's devices or phone, and says where the code is. The id is empty if no challenge is accepted.
func (l *Login) openSignIn(ctx context.Context, cluster *client.Client) (id, explanation string, err error) {
	if !l.acceptsForm(radius.Challenge) {
		return "", "", nil
	}
	if l.TextFor != "" {
		explanation, err = cluster.SendTextOnRequest(ctx, l.Account, l.TextFor)
		if errors.Is(err, client.ErrSignInOver) {
			err = l.refuse(err.Error())
		}
		return l.TextFor, explanation, err
	}
	host, _ := os.Hostname()
	prompt := l.Prompt
	prompt.Service = fmt.Sprintf("%.16s on %.40s", l.Service, host)
	x, text, err := cluster.AskForCodeAndReport(ctx, prompt)
	if err != nil {
		return "", "", err
	}
	if client.TakesNoCode(x) {
		cluster.LogRefusal(ctx, l.Prompt, wire.RefusalNoMethod)
		return "", "", l.refuse(cluster.ExplainNoCode(ctx, l.Account))
	}
	return x.ID, client.ExplainDevices(x, text), nil
}

// promptForCode asks the user for a code through the PAM module. It returns an empty secret if there is no answer.
func (l *Login) promptForCode(explanation string) wire.Secret {
	if l.Explain && explanation != "" {
		fmt.Fprintln(l.Out, lineAsk, explanation)
	} else {
		fmt.Fprintln(l.Out, lineAsk)
	}
	text, _ := l.WireSecret("Code")
	return text
}

func (l *Login) parseProof(text wire.Secret) (wire.Verification, bool) {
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
func (l *Login) printPasswordLength() error {
	password, _, ok := typed.SplitCode(l.promptForCode("").Reveal(), l.Split)
	if !ok {
		fmt.Fprintln(l.Out, lineRefused)
		return l.refuse("the text is not a password with a code at its end")
	}
	_, err := fmt.Fprintln(l.Out, linePassword, len(password))
	return err
}

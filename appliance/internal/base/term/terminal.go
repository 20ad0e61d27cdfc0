// Package term talks with the person or script that runs the program: questions, secrets, answers as text or JSON, advice about
// errors, and exit codes.
//
// Data goes to stdout, and everything else to stderr.
package term

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/hsm"
)

// Terminal is where the program talks: data to out, everything else to err, prompts only to a person.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Format   Format
	Yes      bool // don't ask before something that can't be undone
	// SecretsDir is a folder whose files replace the prompts for secrets; empty: none.
	SecretsDir string

	Interrupted <-chan struct{} // closed by Ctrl-C
}

// Format is the value of --output.
type Format string

func (f *Format) Set(s string) error {
	if s != "text" && s != "json" {
		return errors.New("must be text or json")
	}
	*f = Format(s)
	return nil
}

func (f *Format) Type() string { return "format" }

func (f *Format) String() string {
	if *f == "" {
		return "text"
	}
	return string(*f)
}

// Say writes a message for people.
func (t *Terminal) Say(format string, args ...any) {
	exit.Say(t.Err, fmt.Sprintf(format, args...))
}

// QueueMessages keeps a blocked Err from blocking a service. Call Flush before the program ends.
func (t *Terminal) QueueMessages() { t.Err = logqueue.Install(t.Err) }

// Flush waits a few seconds at most for queued messages.
func (t *Terminal) Flush() {
	if queue, isQueued := t.Err.(*logqueue.Writer); isQueued {
		queue.Flush()
	}
}

// IsTerminal says whether a person is at the other end of a reader or writer.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Confirm has a person type the name of what a command is about to end for good.
func (t *Terminal) Confirm(name, consequence string) error {
	if t.Yes {
		return nil
	}
	if !IsTerminal(t.In) {
		return WithExit(ExitUsage, fmt.Errorf("%s Add --yes to do it without being asked", consequence))
	}
	t.Say("%s", consequence)
	fmt.Fprintf(t.Err, "Type %s to continue: ", name)
	line, err := t.Answer()
	if err != nil {
		return fmt.Errorf("reading the answer: %w", err)
	}
	if strings.TrimSpace(string(line)) != name {
		return errors.New("that is not the name that you were asked to type; nothing was done")
	}
	return nil
}

// ConfirmSigning asks whether a person signs the text that was just shown. howToSignLater is for the message if they don't.
func (t *Terminal) ConfirmSigning(howToSignLater string) error {
	if t.Yes {
		return nil
	}
	unsigned := WithExit(ExitRefused, fmt.Errorf("nothing is signed, and nothing happens. To sign it, %s; with --yes, it doesn't ask", howToSignLater))
	if !IsTerminal(t.In) {
		return unsigned
	}
	if answer, err := t.Choose("Do you sign this text? Type your answer", "yes", "no", "y", "n"); err != nil || answer[:1] != "y" {
		return errors.Join(err, unsigned)
	}
	return nil
}

// Choose has a person type one of several words. A script has one try.
func (t *Terminal) Choose(question string, words ...string) (string, error) {
	return t.ChooseWithAliases(question, nil, words...)
}

// ChooseWithAliases is Choose with more answers, which it doesn't show. aliases maps each to the word that it stands for.
func (t *Terminal) ChooseWithAliases(question string, aliases map[string]string, words ...string) (string, error) {
	for {
		fmt.Fprintf(t.Err, "%s. %s? ", question, strings.Join(words, ", "))
		line, err := t.Answer()
		word := strings.TrimSpace(string(line))
		if meant, isAlias := aliases[word]; isAlias {
			word = meant
		}
		if err != nil || slices.Contains(words, word) {
			return word, err
		}
		if !IsTerminal(t.In) {
			return "", fmt.Errorf("the answer on stdin must be one of %s", strings.Join(words, ", "))
		}
	}
}

// maxSecret bounds what is read as a secret, in bytes: an otpauth URI is the longest.
const maxSecret = 4096

// repeatPrompt asks for a new passphrase a second time.
const repeatPrompt = "The same again"

// Secret reads one line: from a terminal without echo, from a pipe as it comes. The caller destroys it.
func (t *Terminal) Secret(prompt string) (*hsm.Secret, error) {
	subject := strings.ToLower(prompt)
	if prompt == repeatPrompt {
		subject = "repeated passphrase"
	}

	line, err := t.readSecretLine(prompt)
	if err != nil {
		return nil, fmt.Errorf("reading the %s: %w", subject, err)
	}
	if len(line) == 0 && IsTerminal(t.In) {
		return nil, fmt.Errorf("reading the %s: it can't be empty", subject)
	}
	if len(line) == 0 {
		return nil, fmt.Errorf("reading the %s: there is none on stdin", subject)
	}
	return hsm.NewSecret(line), nil
}

// WireSecret is Secret for one that goes into a request as it is.
func (t *Terminal) WireSecret(prompt string) (wire.Secret, error) {
	s, err := t.Secret(prompt)
	if err != nil {
		return wire.Secret{}, err
	}
	defer s.Destroy()
	return wire.NewSecret(string(s.Reveal())), nil
}

// Package term talks with the person or script that runs the program: questions, secrets, answers as text or JSON, advice about
// errors, and exit codes.
//
// Data goes to stdout, and everything else to stderr.
package term

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp/text"
)

// Terminal is where the program talks: data to out, everything else to err, prompts only to a person.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Format   Format
	Yes      bool // don't ask before something that can't be undone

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
	return ok && isTerminalFile(f)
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
	if IsTerminal(t.In) {
		restore, err := hideInput(t.In.(*os.File)) // before the prompt, which a program may answer at once
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(t.Err, "%s: ", prompt)
		defer func() {
			restore()
			fmt.Fprintln(t.Err)
		}()
	}

	subject := strings.ToLower(prompt)
	if prompt == repeatPrompt {
		subject = "repeated passphrase"
	}
	line, err := t.Answer()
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

// Answer reads a line of stdin. Ctrl-C and Ctrl-D end it with context.Canceled. After that, don't read stdin again.
func (t *Terminal) Answer() ([]byte, error) {
	in := t.In
	if IsTerminal(in) {
		in = io.MultiReader(in, canceledReader{})
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = ReadLine(in)
		done <- err
	}()
	select {
	case err := <-done:
		return line, err
	case <-t.Interrupted:
		return nil, context.Canceled
	}
}

type canceledReader struct{}

func (canceledReader) Read([]byte) (int, error) { return 0, context.Canceled }

// ReadLine reads byte by byte, so that the next line is left for the next secret. It decodes the line as files are decoded,
// because stdin may be one.
func ReadLine(r io.Reader) ([]byte, error) {
	line := make([]byte, 0, maxSecret+1)
	one := make([]byte, 1)
	for !endsWithLineFeed(line) {
		if len(line) > maxSecret {
			clear(line)
			return nil, fmt.Errorf("the input is longer than %d bytes", maxSecret)
		}
		n, err := r.Read(one)
		line = append(line, one[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			clear(line)
			return nil, err
		}
	}
	line, err := text.Decode(line)
	return bytes.TrimRight(line, "\n"), err
}

// endsWithLineFeed reports whether the last character is a line feed, which has two bytes in UTF-16.
func endsWithLineFeed(b []byte) bool {
	if order := text.UTF16Order(b); order != nil {
		return len(b)%2 == 0 && order.Uint16(b[len(b)-2:]) == '\n'
	}
	return bytes.HasSuffix(b, []byte("\n"))
}

package term

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"strongroom.internal/cluster/text"
)

func TestSecretsAreReadALineAtATimeAndBounded(t *testing.T) {
	tty := &Terminal{In: strings.NewReader("first\r\nsecond"), Err: io.Discard}
	for _, want := range []string{"first", "second"} {
		got, err := tty.Secret("Code")
		if err != nil || string(got.Reveal()) != want {
			t.Errorf("got %q, %v; want %q", got.Reveal(), err, want)
		}
	}
	if _, err := tty.Secret("Code"); err == nil {
		t.Error("a secret was read from an empty stdin")
	}
	tty.In = strings.NewReader(strings.Repeat("hunter2", maxSecret))
	if _, err := tty.Secret("Code"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("too long a secret: %v", err)
	}
}

func TestSecretNamesTheRepeatedPassphraseInItsError(t *testing.T) {
	tty := &Terminal{In: canceledReader{}, Err: io.Discard}
	if _, err := tty.Secret(repeatPrompt); err == nil || !strings.HasPrefix(err.Error(), "reading the repeated passphrase:") {
		t.Errorf("got %v", err)
	}
}

func TestAnInterruptEndsAQuestion(t *testing.T) {
	silent, keyboard := io.Pipe()
	defer keyboard.Close()
	interrupted := make(chan struct{})
	close(interrupted)
	tty := &Terminal{In: silent, Err: io.Discard, Interrupted: interrupted}
	if _, err := tty.Secret("PIN"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestDangerNeedsYesWhereNobodyCanBeAsked(t *testing.T) {
	var said bytes.Buffer
	tty := &Terminal{In: strings.NewReader("n1\n"), Err: &said}
	err := tty.Confirm("n1", "This removes n1.")
	if ExitCode(err) != ExitUsage || !strings.Contains(err.Error(), "--yes") {
		t.Errorf("got %v, want a usage error that names --yes", err)
	}
	tty.Yes = true
	if err := tty.Confirm("n1", "This removes n1."); err != nil {
		t.Errorf("with --yes: %v", err)
	}
}

func TestAnswerDecodesEachLineByItsOwnMark(t *testing.T) {
	for _, file := range []string{
		"\ufeff12\r\n34\r\n", "\xff\xfe1\x002\x00\r\x00\n\x0034\r\n", "12\n\xfe\xff\x003\x004",
	} {
		tty := &Terminal{In: strings.NewReader(file)}
		for _, want := range []string{"12", "34", ""} {
			got, err := tty.Answer()
			if err != nil {
				t.Fatalf("%q: %v", file, err)
			}
			if string(got) != want {
				t.Errorf("%q gives %q; want %q", file, got, want)
			}
		}
	}
}

// A passphrase that has locked a safe must keep its bytes.
func TestSecretOnStdinKeepsItsBytes(t *testing.T) {
	for _, want := range []string{"gr\xfcn", " 12 34 ", "12\b34", "123456\x00"} {
		got, err := (&Terminal{In: strings.NewReader(want + "\r\n")}).Secret("PIN")
		if err != nil {
			t.Fatalf("%q: %v", want, err)
		}
		if string(got.Reveal()) != want {
			t.Errorf("%q gives %q", want, got.Reveal())
		}
	}
}

func TestSecretOnStdinInUTF16NeedsAMark(t *testing.T) {
	for _, file := range []string{"1\x002\x00\n\x00", "\x001\x002\x00\n", "1\x00"} {
		_, err := (&Terminal{In: strings.NewReader(file)}).Secret("PIN")
		if !errors.Is(err, text.ErrZeroByte) {
			t.Errorf("%q: %v", file, err)
		}
	}
}

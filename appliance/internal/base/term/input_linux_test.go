package term

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// openPseudoTerminal returns the two ends of a new terminal (pts(4)).
func openPseudoTerminal(t *testing.T) (keyboard, terminal *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close() })

	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return keyboard, terminal
}

func isEchoOn(t *testing.T, terminal *os.File) bool {
	t.Helper()
	state, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	return state.Lflag&unix.ECHO != 0
}

// onPrompt is a screen that calls a function when a prompt appears.
type onPrompt func()

func (answer onPrompt) Write(b []byte) (int, error) {
	if string(b) == "PIN: " {
		answer()
	}
	return len(b), nil
}

func TestSecretIsHiddenFromItsPromptOn(t *testing.T) {
	keyboard, terminal := openPseudoTerminal(t)
	tty := &Terminal{In: terminal, Err: onPrompt(func() {
		if isEchoOn(t, terminal) {
			t.Error("the echo is on at the prompt")
		}
		fmt.Fprint(keyboard, " 12\t\xfc4ö\b\r")
	})}

	pin, err := tty.Secret("PIN")
	if err != nil {
		t.Fatal(err)
	}
	if got := string(pin.Reveal()); got != " 12\t\xfc4ö\b" {
		t.Errorf("got %q", got)
	}
	if !isEchoOn(t, terminal) {
		t.Error("the echo stays off")
	}
}

func TestEndOfInputCancelsASecretPrompt(t *testing.T) {
	keyboard, terminal := openPseudoTerminal(t)
	tty := &Terminal{In: terminal, Err: onPrompt(func() { fmt.Fprint(keyboard, "\x04") })}

	if _, err := tty.Secret("PIN"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestInterruptTurnsTheEchoOnAgain(t *testing.T) {
	keyboard, terminal := openPseudoTerminal(t)
	interrupted := make(chan struct{})
	tty := &Terminal{In: terminal, Err: onPrompt(func() { close(interrupted) }), Interrupted: interrupted}

	if _, err := tty.Secret("PIN"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	if !isEchoOn(t, terminal) {
		t.Error("the echo stays off")
	}
	fmt.Fprintln(keyboard) // ends the read that is still waiting
}

package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Terminal is a pseudo-terminal in which a command runs beside a test, and a person who answers its questions.
type Terminal struct {
	t       testing.TB
	command *exec.Cmd
	ended   chan struct{}
	err     error // of the command, once it has ended

	mu        sync.Mutex
	shown     string
	questions []string
}

// Answerer returns what a person types when the cursor is behind a prompt. They don't answer a prompt that they don't know.
type Answerer func(prompt string) (answer string, isKnown bool)

// StartInTerminal starts a command, which ends with the test at the latest.
func StartInTerminal(t testing.TB, c *exec.Cmd, answer Answerer) *Terminal {
	t.Helper()
	screen, device, err := openTerminal()
	Check(t, err)
	defer device.Close()
	c.Stdin, c.Stdout, c.Stderr = device, device, device
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := c.Start(); err != nil {
		t.Fatal(errors.Join(err, screen.Close()))
	}
	term := &Terminal{t: t, command: c, ended: make(chan struct{})}
	go func() {
		term.answerUntilClosed(screen, answer)
		term.err = errors.Join(c.Wait(), screen.Close())
		close(term.ended)
	}()
	t.Cleanup(func() {
		if !term.hasEnded() {
			_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL) // it may have just ended
			<-term.ended
			t.Logf("%s still ran, and showed:\n%s", term.name(), term.Shown())
		}
	})
	return term
}

func (term *Terminal) answerUntilClosed(screen *os.File, answer Answerer) {
	answered, part := 0, make([]byte, 4096)
	for {
		n, err := screen.Read(part)
		if err != nil { // EIO: nobody has the terminal any more
			return
		}
		term.mu.Lock()
		term.shown += string(part[:n])
		line := term.shown[max(answered, strings.LastIndexAny(term.shown, "\r\n")+1):]
		typed, isKnown := answer(line)
		if !isKnown {
			typed, isKnown = answerAboutSafe(line, term.shown)
		}
		if isKnown {
			answered, term.questions = len(term.shown), append(term.questions, line)
			_, _ = io.WriteString(screen, typed+"\n") // Wait reports a command that has ended
		}
		term.mu.Unlock()
	}
}

// StateKey matches the state key of a safe in software.
var StateKey = regexp.MustCompile(`([A-Z2-7]{5}-){5}[A-Z2-7]`)

var offer = regexp.MustCompile(`^Make a (second safe|backup, and run the drill) now\. yes, no\? $`)

// custodian matches the questions about who has a safe, and the first person whom they offer.
var custodian = regexp.MustCompile(`^(Who holds the safe's secrets|Who keeps the safe's|\w+, type your name)[^.]*\. (\w+).*\? $`)

// answerAboutSafe names custodians, types the newest state key on the screen back, and declines
// the further steps that a command offers.
func answerAboutSafe(prompt, shown string) (typed string, isKnown bool) {
	if person := custodian.FindStringSubmatch(prompt); person != nil {
		return person[2], true
	}
	if prompt != "State key, as you have written it down: " {
		return "no", offer.MatchString(prompt)
	}

	keys := StateKey.FindAllString(shown, -1)
	return keys[len(keys)-1], true
}

// name is the last argument, which is the command line of a shell.
func (term *Terminal) name() string { return term.command.Args[len(term.command.Args)-1] }

func (term *Terminal) hasEnded() bool {
	select {
	case <-term.ended:
		return true
	default:
		return false
	}
}

// Shown is all that the terminal has shown.
func (term *Terminal) Shown() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return strings.ReplaceAll(term.shown, "\r\n", "\n")
}

// Questions are the prompts that were answered.
func (term *Terminal) Questions() []string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return slices.Clone(term.questions)
}

// AwaitCode waits until a line has only a code of one kind, such as srnode1, and returns that code.
func (term *Terminal) AwaitCode(kind string) (code string) {
	term.t.Helper()
	pattern := regexp.MustCompile(`(?m)^(` + kind + `-\S+)\n`)
	Eventually(term.t, func(context.Context) error {
		term.t.Helper()
		hasEnded := term.hasEnded()
		if found := pattern.FindStringSubmatch(term.Shown()); found != nil {
			code = found[1]
			return nil
		}
		err := fmt.Errorf("%s shows no code %s:\n%s", term.name(), kind, term.Shown())
		if hasEnded {
			term.t.Fatal(err)
		}
		return err
	})
	return code
}

// Wait returns how the command has ended. An error has all that the terminal has shown.
func (term *Terminal) Wait() error {
	ctx := Deadline(term.t, 2*Patience)
	select {
	case <-term.ended:
		if term.err != nil {
			return fmt.Errorf("%s: %w\n%s", term.name(), term.err, term.Shown())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s doesn't end:\n%s", term.name(), term.Shown())
	}
}

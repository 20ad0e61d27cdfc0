package term

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"strongroom.internal/hsm/otp/text"
)

// Answer reads a line of stdin. Ctrl-C and Ctrl-D end it with context.Canceled. After that, don't read stdin again.
func (t *Terminal) Answer() ([]byte, error) {
	in, mark := t.In, t.utf16Mark
	if IsTerminal(in) {
		in = io.MultiReader(in, canceledReader{})
	}
	return t.awaitLine(startReading(func() ([]byte, error) { return readLine(in, mark) }))
}

type canceledReader struct{}

func (canceledReader) Read([]byte) (int, error) { return 0, context.Canceled }

// readSecretLine is Answer, but at a terminal it shows a prompt and hides what is typed.
func (t *Terminal) readSecretLine(prompt string) ([]byte, error) {
	if !IsTerminal(t.In) {
		return t.Answer()
	}

	fd := int(t.In.(*os.File).Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, fmt.Errorf("hiding what is typed: %w", err)
	}
	defer func() {
		_ = term.Restore(fd, before) // after Ctrl-C, ReadPassword is still waiting, with the echo off
		fmt.Fprintln(t.Err)
	}()

	reading := startReading(func() ([]byte, error) { return term.ReadPassword(fd) })
	awaitEchoOff(fd, before)
	fmt.Fprintf(t.Err, "%s: ", prompt)
	return t.awaitLine(reading)
}

// awaitEchoOff waits until ReadPassword has changed the terminal's state, because a program may answer a prompt at
// once. It gives up soon, because the echo may have been off before.
func awaitEchoOff(fd int, before *term.State) {
	for range 200 {
		now, err := term.GetState(fd)
		if err != nil {
			return // ReadPassword fails too
		}
		if *now != *before {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// rawLine is a line of stdin that isn't decoded yet, or why it can't be read.
type rawLine struct {
	content []byte
	err     error
}

// startReading reads in the background, because Ctrl-C can't interrupt a read.
func startReading(read func() ([]byte, error)) <-chan rawLine {
	reading := make(chan rawLine, 1)
	go func() {
		content, err := read()
		reading <- rawLine{content, err}
	}()
	return reading
}

// awaitLine waits for a line or for Ctrl-C. It decodes the line as files are decoded, because stdin may be one.
func (t *Terminal) awaitLine(reading <-chan rawLine) ([]byte, error) {
	var raw rawLine
	select {
	case raw = <-reading:
	case <-t.Interrupted:
		return nil, context.Canceled
	}
	if raw.err != nil {
		return nil, raw.err
	}

	t.utf16Mark = findUTF16Mark(raw.content)
	line, err := text.Decode(raw.content)
	if err != nil {
		return nil, fmt.Errorf("stdin: %w", err)
	}
	return bytes.TrimRight(line, "\n"), nil
}

// readLine returns mark and the next line. It reads byte by byte, so that the line after it is left for the next secret.
func readLine(r io.Reader, mark string) ([]byte, error) {
	line := append(make([]byte, 0, maxSecret+1), mark...)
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
	return line, nil
}

// lineFeedInUTF16 has the bytes of a line feed for each byte-order mark of UTF-16.
var lineFeedInUTF16 = map[string]string{"\xff\xfe": "\n\x00", "\xfe\xff": "\x00\n"}

// findUTF16Mark returns the byte-order mark with which a line begins, or "".
func findUTF16Mark(line []byte) string {
	for mark := range lineFeedInUTF16 {
		if bytes.HasPrefix(line, []byte(mark)) {
			return mark
		}
	}
	return ""
}

func endsWithLineFeed(line []byte) bool {
	if mark := findUTF16Mark(line); mark != "" {
		return len(line)%2 == 0 && bytes.HasSuffix(line, []byte(lineFeedInUTF16[mark]))
	}
	return bytes.HasSuffix(line, []byte("\n"))
}

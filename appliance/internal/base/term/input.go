package term

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"strongroom.internal/cluster/text"
)

// Answer reads a line of stdin. Ctrl-C and Ctrl-D end it with context.Canceled. After that, don't read stdin again.
func (t *Terminal) Answer() ([]byte, error) { return t.AnswerUpTo(maxSecret) }

// AnswerUpTo is Answer with another limit, in bytes.
func (t *Terminal) AnswerUpTo(limit int) ([]byte, error) {
	in := t.In
	if IsTerminal(in) {
		in = io.MultiReader(in, canceledReader{})
	}

	var line []byte
	done := make(chan error, 1)
	go func() { // Ctrl-C can't interrupt a read
		var err error
		line, err = readLine(in, limit)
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

// readSecretLine is Answer, but at a terminal it shows a prompt and hides what is typed.
//
// It doesn't use ReadPassword of x/term. That erases one byte for a backspace, which can leave half a character in a
// new passphrase or cost a try at a module, and it ignores Ctrl-D.
func (t *Terminal) readSecretLine(prompt string) ([]byte, error) {
	if !IsTerminal(t.In) {
		return t.Answer()
	}

	restore, err := hideInput(t.In.(*os.File)) // before the prompt, which a program may answer at once
	if err != nil {
		return nil, err
	}
	defer fmt.Fprintln(t.Err)
	defer restore()

	fmt.Fprintf(t.Err, "%s: ", prompt)
	return t.Answer()
}

// readLine reads byte by byte, so that the next line is left for the next secret. It decodes each line as a file of
// its own, because stdin may be several files in a row.
func readLine(r io.Reader, limit int) ([]byte, error) {
	line := make([]byte, 0, limit+1)
	one := make([]byte, 1)
	for !endsWithLineFeed(line) {
		if len(line) > limit {
			clear(line)
			return nil, fmt.Errorf("the input is longer than %d bytes", limit)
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
	if err != nil {
		return nil, fmt.Errorf("stdin: %w", err)
	}
	return bytes.TrimRight(line, "\n"), nil
}

// lineFeedInUTF16 has the bytes of a line feed for each byte-order mark of UTF-16.
var lineFeedInUTF16 = map[string]string{"\xff\xfe": "\n\x00", "\xfe\xff": "\x00\n"}

func endsWithLineFeed(line []byte) bool {
	if lineFeed, isUTF16 := lineFeedInUTF16[string(line[:min(len(line), 2)])]; isUTF16 {
		return len(line)%2 == 0 && bytes.HasSuffix(line, []byte(lineFeed))
	}
	return bytes.HasSuffix(line, []byte("\n"))
}

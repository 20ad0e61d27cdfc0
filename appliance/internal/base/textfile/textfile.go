// Package textfile reads the files that a person gives to a command, whichever editor or shell has saved them: in UTF-8,
// or in UTF-16 with a byte-order mark, and with any line ends. Every file has a limit, and no error quotes content.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"strongroom.internal/cluster/text"
)

// Small is the limit for configurations, policies, keys and certificates, in bytes.
const Small = 1 << 20

// Read returns the text of a file of at most limit bytes, as text.Decode makes it. Bytes that aren't valid UTF-8 stay,
// because they may be in a comment: the caller refuses them in the values that it uses.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadText(f, path, limit)
}

// ReadText is Read for what is open already, and is called name in errors.
func ReadText(r io.Reader, name string, limit int64) ([]byte, error) {
	raw, err := ReadAll(r, name, limit)
	if err != nil {
		return nil, err
	}
	decoded, err := text.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return decoded, nil
}

// Stream is Read for a text that is too long to keep. It converts what has a byte-order mark, and leaves line ends as they are.
func Stream(r io.Reader) io.Reader { return transform.NewReader(r, unicode.BOMOverride(transform.Nop)) }

// ReadBytes returns a file of at most limit bytes as it is, for content that may be binary or is decoded later.
func ReadBytes(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, limit)
}

// ReadAll is ReadBytes for what is open already, and is called name in errors. It leaves no copy of the content.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	room := int64(4096)
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			if info.Size() > limit {
				return nil, tooLargeError(name, limit)
			}
			room = max(room, info.Size()+1)
		}
	}
	b := make([]byte, 0, min(room, limit+1))
	for {
		n, err := r.Read(b[len(b):cap(b)])
		switch b = b[:len(b)+n]; {
		case int64(len(b)) > limit:
			clear(b)
			return nil, tooLargeError(name, limit)
		case errors.Is(err, io.EOF):
			return b, nil
		case err != nil:
			clear(b)
			return nil, err
		case len(b) == cap(b):
			larger := append(make([]byte, 0, min(4*int64(len(b)), limit+1)), b...)
			clear(b)
			b = larger
		}
	}
}

var errTooLarge = errors.New("is larger than the limit")

func tooLargeError(name string, limit int64) error {
	size := fmt.Sprintf("%d bytes", limit)
	if limit%(1<<20) == 0 {
		size = fmt.Sprintf("%d MiB", limit>>20)
	}
	return fmt.Errorf("%s %w of %s", name, errTooLarge, size)
}

// ErrNotOneLine says that a file with a secret has no line, several, or one that is too long.
var ErrNotOneLine = errors.New("must hold one line")

// ReadSecret returns the one line of a file, such as a PIN, of 1 to most bytes. Blank lines around it don't count. Its spaces,
// and bytes that aren't UTF-8, are a part of the secret, because a module or a server compares bytes. The caller clears it.
func ReadSecret(r io.Reader, name string, most int) ([]byte, error) {
	notOneLine := fmt.Errorf("%s %w of 1 to %d bytes", name, ErrNotOneLine, most)
	raw, err := ReadAll(r, name, 2*int64(most)+64) // UTF-16, a mark and line ends
	if errors.Is(err, errTooLarge) {
		return nil, notOneLine
	}
	if err != nil {
		return nil, err
	}
	decoded, err := text.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if bytes.Contains(decoded, []byte{0}) {
		clear(decoded)
		return nil, fmt.Errorf("%s: %w", name, text.ErrZeroByte)
	}

	line := bytes.Trim(decoded, "\n")
	for candidate := range bytes.SplitSeq(line, []byte("\n")) {
		if word := bytes.Trim(candidate, " \t"); len(word) > 0 && len(word) == len(bytes.Trim(decoded, " \t\n")) {
			line = candidate // all other lines are blank
		}
	}
	if len(line) == 0 || len(line) > most || bytes.Contains(line, []byte("\n")) {
		clear(decoded)
		return nil, notOneLine
	}
	return line, nil
}

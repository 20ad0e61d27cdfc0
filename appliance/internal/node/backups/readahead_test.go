package backups

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

func TestReadAheadKeepsBytesAndErrors(t *testing.T) {
	content := make([]byte, 3*readAheadSize+1)
	rand.Read(content)

	for _, size := range []int{0, 1, readAheadSize, len(content)} {
		for end, want := range map[error]error{io.EOF: nil, io.ErrUnexpectedEOF: io.ErrUnexpectedEOF} {
			r := newReadAhead(io.MultiReader(iotest.HalfReader(bytes.NewReader(content[:size])), iotest.ErrReader(end)))
			got, err := io.ReadAll(r)
			if r.Close(); !bytes.Equal(got, content[:size]) || !errors.Is(err, want) {
				t.Errorf("%d bytes and %v: got %d bytes and %v", size, end, len(got), err)
			}
		}
	}
}

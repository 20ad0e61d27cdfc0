package backups

import "io"

// readAheadSize is the size of each of a readAhead's buffers, in bytes.
const readAheadSize = 1 << 20

// readAhead reads the next part of a stream while its caller works on the present one. So a second core decrypts a
// backup while the first one hashes and stores it. Only one goroutine may use it.
type readAhead struct {
	source        io.Reader
	next          chan streamPart // nil while nothing is being read
	present       streamPart
	filled, spare []byte
}

type streamPart struct {
	content []byte
	err     error // that follows the content
}

func newReadAhead(source io.Reader) *readAhead { return &readAhead{source: source} }

func (r *readAhead) Read(b []byte) (int, error) {
	for len(r.present.content) == 0 {
		if r.present.err != nil {
			r.filled, r.spare = nil, nil
			return 0, r.present.err
		}
		if r.next == nil {
			r.filled, r.spare = make([]byte, readAheadSize), make([]byte, readAheadSize)
			r.startReading()
		}
		if r.present, r.next = <-r.next, nil; r.present.err == nil {
			r.startReading()
		}
	}

	n := copy(b, r.present.content)
	r.present.content = r.present.content[n:]
	return n, nil
}

// startReading fills the spare buffer in the background. It avoids io.ReadFull, whose error wouldn't tell the end of
// the stream from a file that was cut off.
func (r *readAhead) startReading() {
	buffer, next := r.spare, make(chan streamPart, 1)
	r.filled, r.spare, r.next = buffer, r.filled, next

	go func() {
		var size, n int
		var err error
		for size < len(buffer) && err == nil {
			n, err = r.source.Read(buffer[size:])
			size += n
		}
		next <- streamPart{buffer[:size], err}
	}()
}

// Close waits until the source is no longer in use. It doesn't close the source.
func (r *readAhead) Close() {
	if r.next != nil {
		<-r.next
	}
}

package export

import "io"

// OpenArchive opens an export that is a tar archive.
func OpenArchive(r io.Reader) *Export {
	return &Export{reader: newTarReader(r), close: func() error { return nil }}
}

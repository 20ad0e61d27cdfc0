package export

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

// Export is an export that was opened to be verified, a directory or an archive. It is verified once, then closed.
type Export struct {
	reader reader
	close  func() error
	path   string   // of the folder or tar file, after unpacking
	notes  []string // Report.Notes

	// readDescription sets these.
	manifest *Manifest
	proposed []byte
}

// reader gives an export's files. They are asked for in the one order in which an archive has them.
type reader interface {
	// startRead is called in order, and the functions that it returns may run in parallel. Their error is fs.ErrNotExist if
	// there is no such file, and a *Fault if something else is in its place.
	startRead(tree, path string, limit int) func() ([]byte, error)
	// checkNoExtraFiles fails if there is a file for which known is false.
	checkNoExtraFiles(known func(path string) bool) error
}

// OpenFS opens an export that is a directory.
func OpenFS(dir fs.FS) *Export {
	return &Export{reader: folderReader{dir}, close: func() error { return nil }}
}

// Close closes what Open opened.
func (e *Export) Close() error { return e.close() }

type folderReader struct{ dir fs.FS }

func (d folderReader) startRead(tree, path string, limit int) func() ([]byte, error) {
	return func() ([]byte, error) { return d.read(tree, path, limit) }
}

func (d folderReader) read(tree, path string, limit int) ([]byte, error) {
	f, err := d.dir.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fileFault(tree, path, "it is not a plain file")
	}
	if info.Size() > int64(limit) {
		return nil, tooLongFault(tree, path, limit)
	}
	b := make([]byte, info.Size(), info.Size()+1)
	if _, err := io.ReadFull(f, b); err != nil {
		return nil, err
	}
	if n, _ := f.Read(b[len(b):cap(b)]); n > 0 {
		return nil, fileFault(tree, path, "it grows while it is read")
	}
	return b, nil
}

func tooLongFault(tree, path string, limit int) *Fault {
	return fileFault(tree, path, "it is larger than the %d bytes that it can have", limit)
}

func (d folderReader) checkNoExtraFiles(known func(path string) bool) error {
	return fs.WalkDir(d.dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if !known(path) {
			tree, _, _ := strings.Cut(path, "/")
			if tree == path {
				tree = ""
			}
			return fileFault(tree, path, "it does not belong to the export")
		}
		return nil
	})
}

// faultIfMissing turns fs.ErrNotExist into a *Fault.
func faultIfMissing(tree, path string, err error) error {
	var fault *Fault
	switch {
	case err == nil || errors.As(err, &fault):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return fileFault(tree, path, "it is missing")
	}
	return fmt.Errorf("reading %s: %w", path, err)
}

// An archive is a tar file (POSIX.1-1988 ustar) of the export's files in the order in which they are checked, so that it
// is verified in one pass and without an index of it in memory. Each header is the only one that a file of its name and
// size may have: mode 0644, no owner, no time. So there is nothing in an archive that could be changed unseen, and two
// exports of the same thing are the same bytes.

const tarBlock = 512

const packedElsewhere = "if it was packed by another program, unpack it and verify the directory"

// fileHeader is the one header of a file in an archive.
func fileHeader(path string, size int64) *tar.Header {
	return &tar.Header{
		Typeflag: tar.TypeReg, Name: path, Size: size, Mode: 0o644, Format: tar.FormatUSTAR, ModTime: time.Unix(0, 0),
	}
}

func tarPadding(size int64) int64 { return -size & (tarBlock - 1) }

// tarReader reads an archive. A file that is not the next one is not there.
type tarReader struct {
	from   *bufio.Reader
	header []byte // of the next file, if it was read; empty at the end of the archive
	failed error  // the first error; nothing is read after it
}

func newTarReader(r io.Reader) *tarReader { return &tarReader{from: bufio.NewReaderSize(r, 1<<20)} }

func (a *tarReader) startRead(tree, path string, limit int) func() ([]byte, error) {
	var b []byte
	if a.failed == nil {
		b, a.failed = a.read(tree, path, limit)
	}
	err := a.failed
	return func() ([]byte, error) { return b, err }
}

// peekHeader reads the next header. It is empty at the end of the archive.
func (a *tarReader) peekHeader() ([]byte, error) {
	if a.header == nil {
		a.header = make([]byte, tarBlock)
		if _, err := io.ReadFull(a.from, a.header); err != nil {
			return nil, err
		}
		if bytes.Equal(a.header, make([]byte, tarBlock)) {
			a.header = []byte{}
		}
	}
	return a.header, nil
}

func (a *tarReader) read(tree, path string, limit int) ([]byte, error) {
	fault := func(format string, args ...any) ([]byte, error) { return nil, fileFault(tree, path, format, args...) }
	header, err := a.peekHeader()
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fault("the archive is cut short before it")
	case err != nil:
		return nil, fmt.Errorf("reading the archive: %w", err)
	case len(header) == 0:
		return nil, fs.ErrNotExist
	}
	if name := headerName(header); name != path {
		return fault("the archive has %q in its place; %s", name, packedElsewhere)
	}
	size, err := strconv.ParseInt(strings.TrimRight(string(header[124:136]), "\x00 "), 8, 64)
	if err != nil || size < 0 || size > int64(limit) {
		return fault("the archive gives it an invalid size")
	}
	var want bytes.Buffer
	if err := tar.NewWriter(&want).WriteHeader(fileHeader(path, size)); err != nil || !bytes.Equal(want.Bytes(), header) {
		return fault("its header in the archive is not the one that it must have; %s", packedElsewhere)
	}
	a.header = nil
	b := make([]byte, size+tarPadding(size))
	if _, err := io.ReadFull(a.from, b); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return fault("the archive is cut short within this file")
		}
		return nil, fmt.Errorf("reading the archive: %w", err)
	}
	if len(bytes.Trim(b[size:], "\x00")) > 0 {
		return fault("the archive has non-zero padding after it")
	}
	return b[:size:size], nil
}

// headerName is a ustar header's file name, as far as it is one.
func headerName(h []byte) string {
	text := func(b []byte) string { return string(bytes.TrimRight(b, "\x00")) }
	name := text(h[:100])
	if prefix := text(h[345:500]); prefix != "" {
		name = prefix + "/" + name
	}
	return strings.ToValidUTF8(name, "?")
}

// checkNoExtraFiles expects the second block of zeros, and nothing after it.
func (a *tarReader) checkNoExtraFiles(func(path string) bool) error {
	if a.failed != nil {
		return a.failed
	}
	header, err := a.peekHeader()
	if err == nil && len(header) > 0 {
		return fileFault("", headerName(header), "it does not belong to the export")
	}
	rest := make([]byte, tarBlock+1)
	n, err := io.ReadFull(a.from, rest)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("reading the archive: %w", err)
	}
	if n != tarBlock || len(bytes.Trim(rest[:n], "\x00")) > 0 {
		return fileFault("", "", "the archive does not end correctly, with two blocks of zeros and nothing more")
	}
	return nil
}

// Fault is the first thing that is wrong with an export, or with what a log's server answered, and where.
type Fault struct {
	// Tree is the tree's name; empty when it is not about one.
	Tree string `json:"tree"`
	// Path is the file's, within the export.
	Path string `json:"path"`
	// Entry is the index in the whole log of the entry that is wrong; -1 when it is not one entry.
	Entry int64 `json:"entry"`
	// Position is that of the entry in its tree; -1 likewise.
	Position int64  `json:"position"`
	Why      string `json:"why"`
}

func (f *Fault) Error() string {
	if f.Entry < 0 {
		return fmt.Sprintf("%s: %s", f.Path, f.Why)
	}
	return fmt.Sprintf("%s: entry %d (position %d of tree %s): %s", f.Path, f.Entry, f.Position, f.Tree, f.Why)
}

// fileFault is a fault of a whole file.
func fileFault(tree, path, format string, args ...any) *Fault {
	return &Fault{Tree: tree, Path: path, Entry: -1, Position: -1, Why: fmt.Sprintf(format, args...)}
}

package export

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"strongroom.internal/cluster/audit"
)

// seriesMember is one export of a series. It is open only while it is read, because a series can have thousands.
type seriesMember struct {
	name, path    string
	opened        *Export // nil: it is closed
	manifest      *Manifest
	proposed      []byte // the export's own policy, which nobody has signed
	deletedBefore int64  // see deletionComment
	corrections   []audit.ClockCorrection

	from, to int64 // the indices of its entries that the series can use, from `from` to before `to`
	lostFrom int64 // the index from which a restore has lost its history; maxIndex: none has

	// Series.linkMembers sets these.
	anchor     *audit.SignedHead // a proved root that the export must have; nil: only its own signatures prove it
	isUnlinked bool              // no hashes lead from it to a later export
	unproved   error             // why its entries can't be believed; nil: they can
}

func (m *seriesMember) newestTree() ManifestTree { return m.manifest.Trees[len(m.manifest.Trees)-1] }

// treeAt returns the tree that has the entry with an index, which must be in the export.
func (m *seriesMember) treeAt(index int64) ManifestTree {
	return m.manifest.Trees[slices.IndexFunc(m.manifest.Trees, func(t ManifestTree) bool { return index < t.First+t.Size })]
}

func (m *seriesMember) nameError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", m.name, err)
}

// use opens the export, calls fn, and closes it.
func (m *seriesMember) use(fn func(*Export) error) (err error) {
	if m.opened == nil {
		if m.opened, err = Open(m.path); err != nil {
			return m.nameError(err)
		}
	}
	defer m.close()

	if err := m.opened.readDescription(); err != nil {
		return m.nameError(err)
	}
	if m.opened.manifest.Digest != m.manifest.Digest {
		return m.nameError(errors.New("the export has changed while it was read"))
	}
	return m.nameError(fn(m.opened))
}

func (m *seriesMember) close() {
	if m.opened != nil {
		_ = m.opened.Close() // it was only read
		m.opened = nil
	}
}

// fileFinder reads single files of exports, in any order, without verifying them.
type fileFinder struct {
	tars map[string]map[string]tarExtent // by the tar file's path, and the path in it
	size int                             // extents in tars
}

type tarExtent struct{ offset, size int64 }

// maxCachedExtents is the number of extents at which a fileFinder forgets them all.
const maxCachedExtents = 200_000

func (f *fileFinder) read(m *seriesMember, path string, limit int) (content []byte, err error) {
	defer func() { err = m.nameError(faultIfMissing("", path, err)) }()
	if info, err := os.Stat(m.path); err == nil && info.IsDir() {
		return folderReader{os.DirFS(m.path)}.read("", path, limit)
	}

	file, err := os.Open(m.path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	extent, found := f.listTar(file)[path]
	switch {
	case !found:
		return nil, os.ErrNotExist
	case extent.size > int64(limit):
		return nil, tooLongFault("", path, limit)
	}
	return io.ReadAll(io.NewSectionReader(file, extent.offset, extent.size))
}

// listTar returns where each file of a tar archive is, as far as the archive is intact.
func (f *fileFinder) listTar(file *os.File) map[string]tarExtent {
	if extents, isCached := f.tars[file.Name()]; isCached {
		return extents
	}
	if f.tars == nil || f.size > maxCachedExtents {
		f.tars, f.size = map[string]map[string]tarExtent{}, 0
	}

	extents := map[string]tarExtent{}
	for archive := tar.NewReader(file); ; {
		header, err := archive.Next()
		offset, errSeek := file.Seek(0, io.SeekCurrent)
		if err != nil || errSeek != nil {
			break
		}
		extents[header.Name] = tarExtent{offset, header.Size}
	}
	f.tars[file.Name()] = extents
	f.size += len(extents)
	return extents
}

// readEntry returns the entry at a position of a bundle's tree.
func (f *fileFinder) readEntry(m *seriesMember, bundle tileFile, position int64) (leaf, error) {
	content, err := f.read(m, bundle.path(), bundle.maxSize())
	if err != nil {
		return leaf{}, err
	}

	leaves, wrong := splitBundle(content, bundle.W)
	if wrong != "" || leaves[position%tileWidth].err != nil {
		return leaf{}, m.nameError(fileFault(bundle.name, bundle.path(), "it is damaged"))
	}
	return leaves[position%tileWidth], nil
}

package oidc

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// keyFolder has the public keys of all portals' modules, by the path of their file. Each module has one file, with a PEM block for
// each key: its self-signed certificate, and the time from which it signs. Nothing says whose file it is: a portal asks its module.
type keyFolder map[string]keySchedule

const (
	maxKeyFiles     = 32
	maxKeyFileBytes = 64 << 10
)

var errEmptyKeyFolder = errors.New("has no file *.pem with a portal's keys; `strongroom connect portal key` makes one")

// readKeyFolder reads the public keys in dir. The result is usable even with an error: a file that can't be read, for
// example while it is being copied, keeps its keys from before.
func readKeyFolder(dir string, before keyFolder) (keyFolder, error) {
	entries, err := os.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), ".") || !strings.EqualFold(filepath.Ext(e.Name()), ".pem")
	})
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return before, err
	case len(entries) == 0:
		return nil, fmt.Errorf("%s %w", dir, errEmptyKeyFolder)
	case len(entries) > maxKeyFiles:
		return before, fmt.Errorf("%s has %d files *.pem, but the limit is %d; "+
			"remove those of portals that are gone", dir, len(entries), maxKeyFiles)
	}
	folder := keyFolder{}
	var problems []error
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if folder[path], err = readPublicKeys(path); err != nil {
			folder[path] = before[path]
			problems = append(problems, err)
		}
	}
	return folder, errors.Join(problems...)
}

// lineMargins matches what a mail or a chat adds around the lines of a file.
var lineMargins = text.NewPattern(`[\s\x{a0}]*[\r\n][\s\x{a0}]*`)

func readPublicKeys(path string) (keySchedule, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a file; move it out of this folder", path)
	}
	text, err := textfile.Read(path, maxKeyFileBytes)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(text, []byte("PRIVATE KEY")) {
		return nil, fmt.Errorf("%s has a private key; move it out of this folder, which is for public keys", path)
	}
	text = lineMargins.ReplaceAll(bytes.TrimSpace(text), []byte("\n"))
	var keys keySchedule
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if key, ok := parsePublicKey(block); ok {
			keys = append(keys, key)
		}
	}
	hasPairs := len(keys) > 0 && len(keys) == len(TokenAlgorithms)*len(keys.filterByAlgorithm(jose.RS256))
	if !hasPairs || len(keys) != bytes.Count(text, []byte("-----BEGIN")) { // pem.Decode skips a damaged block
		return nil, fmt.Errorf("%s is damaged, or wasn't made by `strongroom connect portal key`; copy it from another portal", path)
	}
	return newKeySchedule(keys), nil
}

func parsePublicKey(block *pem.Block) (_ tokenKey, ok bool) {
	from, errFrom := time.Parse(time.RFC3339, block.Headers[fromHeader])
	certificate, err := x509.ParseCertificate(block.Bytes)
	if errFrom != nil || err != nil {
		return tokenKey{}, false
	}
	var algorithm jose.SignatureAlgorithm
	switch public := certificate.PublicKey.(type) {
	case *rsa.PublicKey:
		algorithm, ok = jose.RS256, public.N.BitLen() == hsm.SigningRSABits
	case *ecdsa.PublicKey:
		algorithm, ok = jose.ES256, public.Curve == elliptic.P256()
	}
	if !ok || certificate.CheckSignature(certificate.SignatureAlgorithm, certificate.RawTBSCertificate, certificate.Signature) != nil {
		return tokenKey{}, false
	}
	return tokenKey{JSONWebKey: newPublicJWK(certificate, algorithm), signsFrom: from, pem: pem.EncodeToMemory(block)}, true
}

func (f keyFolder) listPublishedKeys(now time.Time) keySchedule {
	var all []tokenKey
	for _, keys := range f {
		all = append(all, keys.dropRetired(now)...)
	}
	return newKeySchedule(all)
}

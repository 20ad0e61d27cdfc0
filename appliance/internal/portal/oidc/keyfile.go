package oidc

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
)

// readKeyFile reads token_keys_file. It has, for each key, a PEM block with the private key and the time from which it signs, and one
// with its certificate. So all portals with the same file change keys at the same moment.
func readKeyFile(path string) (keys keySchedule, _ error) {
	rest, err := textfile.Read(path, maxKeyFileBytes)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s can be read by users other than its owner; run `chmod 600 %[1]s`", path)
	}
	for len(keys) == 0 || len(bytes.TrimSpace(rest)) > 0 {
		var private, public *pem.Block
		private, rest = pem.Decode(rest)
		public, rest = pem.Decode(rest)
		key, ok := parseTokenKey(private, public)
		if !ok {
			return nil, fmt.Errorf("%s is damaged, or wasn't made by `strongroom connect portal key`; copy it from another portal", path)
		}
		keys = append(keys, key)
	}
	return newKeySchedule(keys), nil
}

// mayStillHoldKeys reports whether a file that readKeyFile rejects seems to contain one of these keys. A planned
// rotation leaves the current key in the file, and a replacement doesn't.
func mayStillHoldKeys(path string, size int64, keys keySchedule) bool {
	text, err := textfile.ReadBytes(path, maxKeyFileBytes)
	if _, isUnreadable := errors.AsType[*fs.PathError](err); isUnreadable { // only the size can show a second key
		return len(keys) > 0 && size >= int64(len(keys[0].pem))*3/2
	}

	const fullLine = 64 // characters of base64 in PEM
	for _, key := range keys {
		private, _, _ := bytes.Cut(key.pem, []byte("-----END")) // all certificates have some lines in common
		for line := range bytes.FieldsSeq(private) {
			if len(line) == fullLine && bytes.Contains(text, line) {
				return true
			}
		}
	}
	return false
}

func parseTokenKey(private, public *pem.Block) (_ tokenKey, ok bool) {
	if private == nil || public == nil {
		return tokenKey{}, false
	}
	from, errFrom := time.Parse(time.RFC3339, private.Headers[fromHeader])
	key, errKey := x509.ParsePKCS1PrivateKey(private.Bytes)
	certificate, err := x509.ParseCertificate(public.Bytes)
	if errors.Join(errFrom, errKey, err) != nil || !key.PublicKey.Equal(certificate.PublicKey) {
		return tokenKey{}, false
	}
	text := append(pem.EncodeToMemory(private), pem.EncodeToMemory(public)...)
	return tokenKey{JSONWebKey: newPublicJWK(certificate, jose.RS256), signsFrom: from, signer: key, pem: text}, true
}

// Planned is the newest key of a file.
type Planned struct {
	File      string    `json:"file"`
	ID        string    `json:"kid"`
	SignsFrom time.Time `json:"signs_from"`
}

// PlanKey makes a file with a key that signs at once, or adds one that signs in three days. If the file has a key that doesn't
// sign yet, it changes nothing.
func PlanKey(path string, now time.Time) (Planned, error) {
	keys, err := readKeyFile(path)
	from := now.UTC().Truncate(time.Second)
	if err == nil {
		from = from.Add(DefaultKeyDelay)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return Planned{}, err
	}
	if len(keys) == 0 || !keys.newest().signsFrom.After(now) {
		key, err := newTokenKey(from, now)
		if err != nil {
			return Planned{}, err
		}
		keys = append(keys.dropRetired(now), key)
		if err := writeKeyFile(path, keys); err != nil {
			return Planned{}, fmt.Errorf("writing %s: %w", path, err)
		}
	}
	newest := keys.newest()
	return Planned{path, newest.KeyID, newest.signsFrom}, nil
}

func newTokenKey(from, now time.Time) (tokenKey, error) {
	private, err := rsa.GenerateKey(rand.Reader, 3072)
	if err != nil {
		return tokenKey{}, err
	}
	certificate, err := createCertificate(private, now)
	key, _ := parseTokenKey(
		&pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{fromHeader: from.Format(time.RFC3339)}, Bytes: x509.MarshalPKCS1PrivateKey(private)},
		&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return key, err
}

// writeKeyFile replaces the file in one step, and keeps its owner.
func writeKeyFile(path string, keys keySchedule) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".token-keys")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if info, absent := os.Stat(path); absent == nil {
		err = f.Chown(int(platform.OwnerOf(info).UID), -1)
	}
	_, errWrite := f.Write(keys.encodePEM())
	if err := errors.Join(err, errWrite, f.Sync(), f.Close()); err != nil {
		return err
	}
	return durable.Rename(f.Name(), path)
}

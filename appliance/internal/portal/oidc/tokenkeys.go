package oidc

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/textfile"
)

// TokenKeys are the keys that sign ID tokens. Their file has, for each key, a PEM block with the private key and the time from
// which it signs, and one with its certificate. So all portals with the same file change keys at the same moment.
type TokenKeys struct {
	path  string
	log   hclog.Logger
	queue chan struct{} // the places in the module's queue; nil with keys in a file

	mu               sync.Mutex // guards the rest
	keys             []tokenKey // sorted by signsFrom
	readAt, warnedAt time.Time
}

type tokenKey struct {
	jose.JSONWebKey
	signsFrom time.Time
	pem       []byte
}

const (
	day = 24 * time.Hour
	// publishFor is for how long clients have to see a key before it signs: Entra ID asks for two days. A new key gets one more,
	// in which to copy the file.
	publishFor  = 2 * day
	keepFor     = 7 * day // an old key stays published
	rotateAfter = 365 * day
	rereadAfter = 10 * time.Second
	fromHeader  = "Signs-From"
)

// OpenTokenKeys reads the file, and logs what its owner should do. It is read again every 10 seconds while it is in use.
func OpenTokenKeys(path string, log hclog.Logger) (*TokenKeys, error) {
	keys, err := readTokenKeys(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; `strongroom connect portal key %s` makes it", err, path)
	}
	if err != nil {
		return nil, err
	}
	k, now := &TokenKeys{path: path, log: log, keys: keys, readAt: time.Now()}, time.Now()
	if info, err := os.Stat(path); err == nil && len(keys) > 1 {
		if from := keys[len(keys)-1].signsFrom; from.After(now) && from.Sub(info.ModTime()) < publishFor {
			log.Warn("the next token key came here less than two days before it signs: clients that haven't seen it will refuse its tokens",
				"file", path, "signs_from", from)
		}
	}
	k.publishedKeys(now)
	return k, nil
}

// IsInModule reports whether the keys are in a TPM or a PKCS#11 token, and not in a file.
func (k *TokenKeys) IsInModule() bool { return k.queue != nil }

// Reserve takes a place in the module's queue, and never waits. Call it before the cluster logs a token, and release once the token
// is signed or given up. It always succeeds with keys in a file.
func (k *TokenKeys) Reserve() (release func(), ok bool) {
	if !k.IsInModule() {
		return func() {}, true
	}
	select {
	case k.queue <- struct{}{}:
		return sync.OnceFunc(func() { <-k.queue }), true
	default:
		return func() {}, false
	}
}

func readTokenKeys(path string) (keys []tokenKey, _ error) {
	rest, err := textfile.Read(path, 64<<10)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s can be read by others than its owner; run `chmod 600 %[1]s`", path)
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
	slices.SortStableFunc(keys, func(x, y tokenKey) int { return x.signsFrom.Compare(y.signsFrom) })
	return keys, nil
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
	jwk := jose.JSONWebKey{Key: key, Algorithm: string(jose.RS256), Use: "sig", Certificates: []*x509.Certificate{certificate}}
	id, err := jwk.Thumbprint(crypto.SHA256)
	jwk.KeyID = base64.RawURLEncoding.EncodeToString(id)
	return tokenKey{jwk, from, append(pem.EncodeToMemory(private), pem.EncodeToMemory(public)...)}, err == nil
}

// dropRetiredKeys drops the keys whose successor has signed for long enough.
func dropRetiredKeys(keys []tokenKey, now time.Time) []tokenKey {
	for len(keys) > 1 && now.Sub(keys[1].signsFrom) > keepFor {
		keys = keys[1:]
	}
	return keys
}

// publishedKeys returns the keys that clients should know. It reads the file again every few seconds, and warns of an old key.
func (k *TokenKeys) publishedKeys(now time.Time) []tokenKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now.Sub(k.readAt).Abs() > rereadAfter {
		k.readAt = now
		if keys, err := readTokenKeys(k.path); err == nil {
			k.keys = keys
		} else {
			k.log.Error("reading the token keys again; the old ones stay", "error", err)
		}
	}
	if now.Sub(k.keys[len(k.keys)-1].signsFrom) > rotateAfter && now.Sub(k.warnedAt) > day {
		k.warnedAt = now
		k.log.Warn("the token key is more than a year old: plan the next one with `strongroom connect portal key`", "file", k.path)
	}
	return dropRetiredKeys(k.keys, now)
}

func (k *TokenKeys) signingKey(now time.Time) jose.JSONWebKey {
	keys := k.publishedKeys(now)
	for len(keys) > 1 && !keys[1].signsFrom.After(now) {
		keys = keys[1:]
	}
	return keys[0].JSONWebKey
}

// Set returns the public keys: the one that signs, the next one, and the last one.
func (k *TokenKeys) Set(now time.Time) (set jose.JSONWebKeySet) {
	for _, key := range k.publishedKeys(now) {
		set.Keys = append(set.Keys, key.Public())
	}
	return set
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
	keys, err := readTokenKeys(path)
	from := now.UTC().Truncate(time.Second)
	if err == nil {
		from = from.Add(publishFor + day)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return Planned{}, err
	}
	if len(keys) == 0 || !keys[len(keys)-1].signsFrom.After(now) {
		key, err := newTokenKey(from, now)
		if err != nil {
			return Planned{}, err
		}
		keys = append(dropRetiredKeys(keys, now), key)
		if err := writeTokenKeys(path, keys); err != nil {
			return Planned{}, fmt.Errorf("writing %s: %w", path, err)
		}
	}
	newest := keys[len(keys)-1]
	return Planned{path, newest.KeyID, newest.signsFrom}, nil
}

func newTokenKey(from, now time.Time) (tokenKey, error) {
	private, err := rsa.GenerateKey(rand.Reader, 3072)
	if err != nil {
		return tokenKey{}, err
	}
	// The certificate only carries the key. If it expired, a forgotten change of key would lock everybody out.
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Strongroom ID tokens"}, NotBefore: now.Add(-day), NotAfter: now.AddDate(20, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	key, _ := parseTokenKey(
		&pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{fromHeader: from.Format(time.RFC3339)}, Bytes: x509.MarshalPKCS1PrivateKey(private)},
		&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return key, err
}

// writeTokenKeys replaces the file in one step, and keeps its owner.
func writeTokenKeys(path string, keys []tokenKey) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".token-keys")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if info, absent := os.Stat(path); absent == nil {
		if owner, ok := info.Sys().(*syscall.Stat_t); ok {
			err = f.Chown(int(owner.Uid), -1)
		}
	}
	for _, key := range keys {
		_, written := f.Write(key.pem)
		err = errors.Join(err, written)
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

package oidc

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/cryptosigner"
	"github.com/hashicorp/go-hclog"

	"strongroom.internal/hsm"
)

// TokenKeys are the keys that sign ID tokens, and the public keys of all portals.
type TokenKeys struct {
	source KeySource
	log    hclog.Logger
	module *moduleConnection // nil: the keys are in a file

	mu                        sync.Mutex // guards the rest
	fileKeys                  keySchedule
	fileWrittenAt             time.Time // of the file that had fileKeys
	folder                    keyFolder
	readAt, warnedAt, erredAt time.Time
}

// KeySource says where the keys are: in a file, in a module, or in both while a portal moves from the one to the other.
type KeySource struct {
	File       string                            // see keyfile.go
	OpenModule func() (hsm.SigningModule, error) // may be nil
	Folder     string                            // with a module; see keyfolder.go
	HasES256   bool                              // a client takes that. Otherwise, only RSA keys are published
}

type tokenKey struct {
	jose.JSONWebKey // the public half
	signsFrom       time.Time
	signer          crypto.Signer // nil: it is another portal's key, or the module hasn't been asked
	pem             []byte
}

// TokenAlgorithms are those of ID tokens. The first is the default, and the only one of keys in a file.
var TokenAlgorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256}

const (
	day = 24 * time.Hour
	// publishFor is for how long clients have to see a key before it signs: Entra ID asks for two days.
	publishFor = 2 * day
	// DefaultKeyDelay is the time until a planned key signs. It leaves a day in which to copy the file.
	DefaultKeyDelay = publishFor + day
	keepFor         = 7 * day // an old key stays published
	rotateAfter     = 365 * day
	rereadAfter     = 2 * time.Second
	fromHeader      = "Signs-From"
)

// Open reads the files, and logs what their owner should do. They are read again every few seconds. It doesn't ask the module: Watch does.
func (s KeySource) Open(log hclog.Logger) (*TokenKeys, error) {
	k, now := &TokenKeys{source: s, log: log}, time.Now()
	if s.OpenModule != nil {
		k.module = newModuleConnection(s.OpenModule)
	}
	if err := k.readFiles(now); err != nil {
		return nil, err
	}
	k.warnOfLateKey(s.File, k.fileKeys, now)
	for path, keys := range k.folder {
		k.warnOfLateKey(path, keys, now)
	}
	k.listPublishedKeys(now)
	return k, nil
}

// readFiles reloads token_keys_file and public_keys_dir.
// It keeps the keys of a file that can't be read, unless they are revoked.
func (k *TokenKeys) readFiles(now time.Time) error {
	k.readAt = now
	var problems []error
	if path := k.source.File; path != "" {
		switch err := k.readFileKeys(now); {
		case errors.Is(err, fs.ErrNotExist):
			problems = append(problems, fmt.Errorf("token_keys_file: %w; `strongroom connect portal key %s` makes it", err, path))
		case err != nil:
			problems = append(problems, fmt.Errorf("token_keys_file: %w", err))
		}
	}
	if k.IsInModule() {
		var err error
		if k.folder, err = readKeyFolder(k.source.Folder, k.folder); err != nil {
			problems = append(problems, fmt.Errorf("public_keys_dir: %w", err))
		}
	}
	return errors.Join(problems...)
}

// readFileKeys reloads token_keys_file. It revokes the old keys if the file is deleted or replaced, as after a theft,
// even if the new file can't be used. The same mistake in a planned rotation must lock nobody out.
func (k *TokenKeys) readFileKeys(now time.Time) error {
	info, err := os.Stat(k.source.File)
	if errors.Is(err, fs.ErrNotExist) {
		k.fileKeys = nil
	}
	if err != nil {
		return err
	}

	keys, err := readKeyFile(k.source.File)
	if err == nil {
		k.fileKeys, k.fileWrittenAt = keys, info.ModTime()
		return nil
	}

	hasChanged := !info.ModTime().Equal(k.fileWrittenAt)
	isBeingCopied := info.Size() == 0 && now.Sub(info.ModTime()).Abs() < rereadAfter
	if hasChanged && !isBeingCopied && !mayStillHoldKeys(k.source.File, info.Size(), k.fileKeys) {
		k.fileKeys = nil
	}
	return err
}

var errNoFileKey = errors.New("token_keys_file was deleted or replaced, so this portal signs no ID tokens; " +
	"give an undamaged copy of the new file to the portal's user, with mode 600")

// CheckFile is the health check of keys that are only in a file.
func (k *TokenKeys) CheckFile(context.Context) error {
	_, err := k.findSigningKey(jose.RS256, time.Now())
	return err
}

func (k *TokenKeys) warnOfLateKey(path string, keys keySchedule, now time.Time) {
	if info, err := os.Stat(path); err == nil && len(keys) > 1 {
		if from := keys.newest().signsFrom; from.After(now) && from.Sub(info.ModTime()) < publishFor {
			k.log.Warn("the next token key came here less than two days before it signs: clients that haven't seen it will refuse its tokens",
				"file", path, "signs_from", from)
		}
	}
}

func (k *TokenKeys) warnOfOldKey(path string, keys keySchedule, now time.Time) {
	if len(keys) > 0 && now.Sub(keys.newest().signsFrom) > rotateAfter {
		k.log.Warn("the token key is more than a year old: plan the next one with `strongroom connect portal key`", "file", path)
	}
}

// listPublishedKeys returns the keys that clients should know. It reads the files again if that is due.
func (k *TokenKeys) listPublishedKeys(now time.Time) (ofFile, ofModules keySchedule) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now.Sub(k.readAt).Abs() > rereadAfter {
		if err := k.readFiles(now); err != nil && now.Sub(k.erredAt).Abs() > time.Minute {
			k.erredAt = now
			k.log.Error("reading the token keys again", "error", err)
		}
	}
	if now.Sub(k.warnedAt) > day {
		k.warnedAt = now
		k.warnOfOldKey(k.source.File, k.fileKeys, now)
		for path, keys := range k.folder {
			k.warnOfOldKey(path, keys, now)
		}
	}
	ofModules = k.folder.listPublishedKeys(now)
	if !k.source.HasES256 {
		ofModules = ofModules.filterByAlgorithm(jose.RS256)
	}
	return k.fileKeys.dropRetired(now), ofModules
}

// Set returns the public keys of all portals: those that sign, the next ones, and the last ones.
func (k *TokenKeys) Set(now time.Time) (set jose.JSONWebKeySet) {
	ofFile, ofModules := k.listPublishedKeys(now)
	for _, key := range slices.Concat(ofFile, ofModules) {
		set.Keys = append(set.Keys, key.JSONWebKey)
	}
	return set
}

// ListAlgorithms returns those with which clients get their tokens.
func (k *TokenKeys) ListAlgorithms() []jose.SignatureAlgorithm {
	if k != nil && k.source.HasES256 {
		return TokenAlgorithms
	}
	return TokenAlgorithms[:1]
}

// findSigningKey returns the current signing key for an algorithm.
// It prefers the module: the file signs only until the module's first key is due.
func (k *TokenKeys) findSigningKey(algorithm jose.SignatureAlgorithm, now time.Time) (tokenKey, error) {
	ofFile, _ := k.listPublishedKeys(now)
	if !k.IsInModule() {
		if len(ofFile) == 0 {
			return tokenKey{}, errNoFileKey
		}
		return ofFile.findCurrent(now), nil
	}
	key, err := k.findModuleKey(algorithm, now)
	if err == nil && key.signsFrom.After(now) && algorithm == jose.RS256 && len(ofFile) > 0 {
		return ofFile.findCurrent(now), nil
	}
	return key, err
}

// findKeyOfClient returns the key that signs the ID tokens of a client.
func (p *Provider) findKeyOfClient(clientID string, now time.Time) (tokenKey, error) {
	algorithm := jose.RS256
	if client := p.FindClient(clientID); client != nil {
		algorithm = cmp.Or(jose.SignatureAlgorithm(client.TokenAlgorithm), algorithm)
	}
	return p.Keys.findSigningKey(algorithm, now)
}

func newTokenSigner(key tokenKey, tokenType jose.ContentType) (jose.Signer, error) {
	algorithm := jose.SignatureAlgorithm(key.Algorithm)
	private := jose.JSONWebKey{Key: cryptosigner.Opaque(key.signer), KeyID: key.KeyID}
	return jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: private}, new(jose.SignerOptions).WithType(tokenType))
}

// computeKeyID returns the thumbprint of RFC 7638. It is empty for a key of an unknown type.
func computeKeyID(public crypto.PublicKey) string {
	id, _ := (&jose.JSONWebKey{Key: public}).Thumbprint(crypto.SHA256)
	return base64.RawURLEncoding.EncodeToString(id)
}

func newPublicJWK(certificate *x509.Certificate, algorithm jose.SignatureAlgorithm) jose.JSONWebKey {
	return jose.JSONWebKey{
		Key: certificate.PublicKey, KeyID: computeKeyID(certificate.PublicKey), Algorithm: string(algorithm), Use: "sig",
		Certificates: []*x509.Certificate{certificate},
	}
}

// createCertificate returns a self-signed certificate that only carries the key.
// It is valid for 20 years, so that a forgotten key rotation locks nobody out.
func createCertificate(key crypto.Signer, now time.Time) ([]byte, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Strongroom ID tokens"}, NotBefore: now.Add(-day), NotAfter: now.AddDate(20, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	return x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
}

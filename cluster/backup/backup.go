// Package backup is the format of a backup: a file that only a module of the cluster can open. It is an age file
// (age-encryption.org/v1) with a recipient of our own:
//
//	-> strongroom <about> <salt>
//	<file key>
//
// About is JSON that everybody can read: see [About]. The file key is encrypted with ChaCha20-Poly1305. The key for that is a MAC of
// the first line, so nobody can change About either. The MAC needs the binding key, which never changes, and About.Seed, which is
// sealed under the wrapping key. So a module that didn't get a new version of that key opens no later backup. Package engine says
// what is in the file.
//
// This package is a part of the server, and isn't meant to be imported by other programs.
package backup

import (
	"bufio"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"filippo.io/torchwood"
	"golang.org/x/crypto/chacha20poly1305"
)

// About describes a backup. None of it is secret.
type About struct {
	Cluster     string    `json:"cluster"` // its id
	TrustDomain string    `json:"trust_domain"`
	Epoch       uint32    `json:"epoch"` // its number; 0 until the cluster has come back from a backup
	Made        time.Time `json:"made"`
	Entry       uint64    `json:"entry"` // the last one of Raft's log that is in the state
	State       []byte    `json:"state"` // SHA-256 of what most members have signed of the state
	Signers     []string  `json:"signers,omitempty"`
	// The tree of the key-usage log that was current when the backup was made.
	Tree string `json:"tree"`
	Size int64  `json:"size"`
	Root []byte `json:"root"`
	// The file has the entries of the key-usage log from From up to before To. Those before are in an earlier backup.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// FromRoot and ToRoot are the log's root hashes at From and at To. They tell which earlier backup a file follows,
	// also among those of a history that was rolled back. Releases up to 1.9 name neither.
	FromRoot []byte `json:"from_root,omitempty"`
	ToRoot   []byte `json:"to_root,omitempty"`
	// Hashed says, by tree, of how many entries before From the file has the hashes. With them, it can be restored
	// without the earlier backups. It is empty below feature level 8.
	Hashed map[string]int64 `json:"hashed,omitempty"`
	// Voters are the nodes that were asked to sign the state, sorted. Releases up to 1.9 don't name them.
	Voters []string `json:"voters,omitempty"`
	// Keys are the versions of the wrapping key that a restore needs. Earlier releases didn't name them.
	Keys []uint32 `json:"keys,omitempty"`
	// Roster counts the changes of the operators, and Authority is the version of the root that certifies the nodes.
	// Releases before 1.9 name neither.
	Roster    uint32 `json:"roster,omitempty"`
	Authority uint32 `json:"authority,omitempty"`
	// ClockCorrections counts how often the cluster's clocks had been set back.
	ClockCorrections uint32 `json:"clock_corrections,omitempty"`
	// Seed goes into the key of the file. It is zero below feature level 4: then the binding key alone opens the file.
	Seed Seed `json:"seed,omitzero"`
}

// NextIndex returns the index of the first log entry that the backup lacks. To leaves out the last, partial bundle.
func (a *About) NextIndex() int64 {
	const bundleSize = 256
	return a.To + a.Size%bundleSize
}

// Seed is a secret that is made for one backup, and sealed under a version of the wrapping key. BackupKey of hsm.Pool reads it.
type Seed struct {
	KeyVersion uint32 `json:"version"`
	Blob       []byte `json:"blob"`
	Tag        []byte `json:"tag"`
}

// Lasts reports whether the backup is known to need no other versions of the wrapping key than these.
func (a About) Lasts(versions []uint32) bool {
	needed := a.Keys
	if needed == nil {
		needed = []uint32{1}
	}
	return !slices.ContainsFunc(needed, func(v uint32) bool { return !slices.Contains(versions, v) })
}

// IsSelfContained reports whether the file restores all accounts without an earlier backup.
func (a About) IsSelfContained() bool { return a.From == 0 || len(a.Hashed) > 0 }

// Entries is how many log entries the file has. Those after To don't fill a bundle, and are in the state.
func (a About) Entries() int64 { return a.To - a.From + a.Size%torchwood.TileWidth }

// Key computes the key of a file from its first line: see BackupKey of hsm.Pool.
type Key func(message []byte) ([]byte, error)

const stanzaType = "strongroom"

var (
	// ErrFormat: the file is no backup.
	ErrFormat = errors.New("it is not a backup of Strongroom")
	// ErrDamaged: the file doesn't have all that was written.
	ErrDamaged = errors.New("it was cut off or damaged: use another copy of the file, or an earlier backup")
	// ErrKey: the module can't open the file.
	ErrKey = errors.New("this module can't open it: the backup is of another cluster, or it was changed")
)

// Create begins a backup. It is complete when it has been closed.
func Create(w io.Writer, a About, key Key) (io.WriteCloser, error) {
	about, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	return age.Encrypt(w, &recipient{string(about), key})
}

// Open reads a backup. It ends with ErrDamaged if the file was cut off or changed.
func Open(r io.Reader, key Key) (io.Reader, error) {
	in, err := age.Decrypt(r, identity(key))
	if none := (*age.NoIdentityMatchError)(nil); errors.As(err, &none) {
		return nil, ErrKey
	}
	return damageReader{in}, err
}

// damageReader wraps the read errors of package age in ErrDamaged.
type damageReader struct{ io.Reader }

func (w damageReader) Read(b []byte) (int, error) {
	n, err := w.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w (%w)", ErrDamaged, err)
	}
	return n, err
}

// Read reads the description of a backup without a key. Only Open shows whether it is true.
func Read(r io.Reader) (a About, err error) {
	in, line := bufio.NewReader(io.LimitReader(r, 64<<10)), ""
	for range 2 {
		if line, err = in.ReadString('\n'); err != nil && !errors.Is(err, io.EOF) {
			return a, err
		}
	}
	words := strings.Split(strings.TrimSuffix(line, "\n"), " ")
	if len(words) != 4 || words[1] != stanzaType || json.Unmarshal([]byte(words[2]), &a) != nil || len(a.State) != 32 || len(a.Root) != 32 {
		return a, ErrFormat
	}
	return a, nil
}

// maxBytesPerSecond is how many bytes of a backup are read or written in a second, at most. Codes are verified meanwhile.
const maxBytesPerSecond = 8 << 20

type throttledWriter struct {
	ctx  context.Context
	to   io.Writer
	next time.Time
}

// Gently returns a writer that is limited to maxBytesPerSecond. It fails when ctx ends.
func Gently(ctx context.Context, to io.Writer) io.Writer { return &throttledWriter{ctx: ctx, to: to} }

func (g *throttledWriter) Write(b []byte) (int, error) {
	select {
	case <-time.After(time.Until(g.next)):
	case <-g.ctx.Done():
		return 0, g.ctx.Err()
	}
	g.next = time.Now().Add(time.Duration(len(b)) * time.Second / maxBytesPerSecond)
	return g.to.Write(b)
}

type recipient struct {
	about string
	key   Key
}

// Wrap implements age.Recipient.
func (r *recipient) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	s := &age.Stanza{Type: stanzaType, Args: []string{r.about, rand.Text()}}
	a, err := r.key.cipherFor(s)
	if err != nil {
		return nil, err
	}
	s.Body = a.Seal(nil, make([]byte, a.NonceSize()), fileKey, nil) // the salt makes the key new each time
	return []*age.Stanza{s}, nil
}

type identity Key

// Unwrap implements age.Identity.
func (o identity) Unwrap(all []*age.Stanza) ([]byte, error) {
	if len(all) != 1 || all[0].Type != stanzaType || len(all[0].Args) != 2 {
		return nil, ErrFormat
	}
	a, err := Key(o).cipherFor(all[0])
	if err != nil {
		return nil, err
	}
	fileKey, err := a.Open(nil, make([]byte, a.NonceSize()), all[0].Body, nil)
	if err != nil {
		return nil, age.ErrIncorrectIdentity
	}
	return fileKey, nil
}

func (k Key) cipherFor(s *age.Stanza) (cipher.AEAD, error) {
	mac, err := k([]byte(strings.Join(s.Args, " ")))
	if err != nil {
		return nil, fmt.Errorf("computing the key of a backup: %w", err)
	}
	defer clear(mac)
	return chacha20poly1305.New(mac)
}

// Package hsm defines the interface to a hardware security module (HSM), and the pool that shares its sessions.
//
// A [Backend] is one module, for example a PKCS#11 token. It opens [Session]s, each of which does one operation at a
// time. The [Pool] limits the sessions, keeps frequently used seeds loaded, notices when the module is gone, and brings
// it back. Other packages use only the Pool.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
//
// # What never leaves the module
//
// Seeds, the wrapping key and private keys are in clear only inside the module. The host has sealed blobs (RFC 5649,
// AES key wrap with padding) and MACs. There are two exceptions, and the caller logs each use: [Session.ImportSeed]
// takes a seed that exists already, and [Session.RevealSeed] makes one that is shown once as a QR code.
//
// # Binding
//
// RFC 5649 has no associated data. So each sealed seed has a tag: HMAC-SHA-256 under the binding key, over a domain
// string, the [Binding], the version of the wrapping key, the hash and the blob. Before the module unseals, it computes
// the tag again. So nobody can use the blob of one account for another one. A TPM has its own way: see tpm/DESIGN.md.
package hsm

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdh"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/hsm/otp"
)

// Aliases of types in package otp.
type (
	Hash   = otp.Hash
	Secret = otp.Secret
)

// The hashes of HMAC seeds.
const (
	InvalidHash = otp.InvalidHash
	SHA1        = otp.SHA1
	SHA256      = otp.SHA256
	SHA512      = otp.SHA512
)

// NewSecret wraps b in a Secret, which takes ownership of it.
func NewSecret(b []byte) *Secret { return otp.NewSecret(b) }

// Binding identifies the credential that a sealed seed belongs to. The seed's tag covers it, in an encoding that
// differs for any two bindings.
type Binding struct {
	Tenant     string
	Account    string
	Credential string
	Version    uint32
}

// SealedSeed is a seed under the wrapping key. It may be stored anywhere.
type SealedSeed struct {
	KeyVersion uint32 `cbor:"1,keyasint"` // of the wrapping key
	Hash       Hash   `cbor:"2,keyasint"`
	Blob       []byte `cbor:"3,keyasint"`
	Tag        []byte `cbor:"4,keyasint"` // HMAC-SHA-256 under the binding key; on a TPM, SHA-256
}

// Envelope is a fresh seed sealed to a device's P-256 key from inside the module; see [OpenEnvelope].
type Envelope struct {
	Ephemeral []byte `cbor:"1,keyasint" json:"ephemeral"` // uncompressed point, 65 bytes
	Wrapped   []byte `cbor:"2,keyasint" json:"wrapped"`   // RFC 5649, or a duplicate of a TPM
	Format    uint32 `cbor:"3,keyasint" json:"format"`    // one of those below; 0 in old ones: EnvelopeCBC
}

// The formats in which a module can encrypt a new seed for a device. Modules differ in what they can do.
const (
	EnvelopeCBC  uint32 = 1
	EnvelopeX963 uint32 = 2
	EnvelopeTPM  uint32 = 3
)

// KeyName names a key of the cluster or of a node.
type KeyName string

// Keys of the cluster. All but the first two are sealed under the wrapping key and replicated.
const (
	KeyWrapping    KeyName = "wrapping"     // AES-256: seals seeds and cluster keys
	KeyBinding     KeyName = "binding"      // HMAC-SHA-256: tags sealed records
	KeyDeviceTrust KeyName = "device-trust" // P-256: signs device certificates
	KeyAuthority   KeyName = "authority"    // P-256: signs the certificates of nodes and clients
	KeyCode        KeyName = "code"         // HMAC-SHA-256: sign-in codes that are pushed or sent
	KeyPepper      KeyName = "pepper"       // HMAC-SHA-256: app passwords, recovery keys and trusted browsers' tokens
)

// Keys of one node; they never leave its module.
const (
	KeyIdentity KeyName = "identity" // P-256: TLS for Raft and API
	KeyLog      KeyName = "log"      // Ed25519, or P-256 where the module has no EdDSA: cosigns checkpoints
)

// SealedKey is a cluster key under the wrapping key, as it is replicated.
type SealedKey struct {
	Name       KeyName `cbor:"1,keyasint"`
	Version    uint32  `cbor:"2,keyasint"`
	KeyVersion uint32  `cbor:"3,keyasint"` // of the wrapping key
	Blob       []byte  `cbor:"4,keyasint"`
	Public     []byte  `cbor:"5,keyasint,omitempty"` // PKIX DER, for signing keys
	Tag        []byte  `cbor:"6,keyasint"`           // HMAC-SHA-256 under the binding key over all of the above
}

// KeyPackage carries versions of the wrapping key to one module, encrypted to that module's transport key. For a module
// that has no wrapping key yet, it also carries the binding key, which authenticates sealed records.
type KeyPackage struct {
	Recipient []byte       `cbor:"1,keyasint"` // SHA-256 of the transport key's PKIX DER
	Binding   []byte       `cbor:"4,keyasint"`
	Checks    []KeyCheck   `cbor:"5,keyasint"`           // of the versions in it, and of the binding key
	OAEPHash  string       `cbor:"6,keyasint,omitempty"` // PKCS#11: "SHA-256" or "SHA-1"
	Wrapping  []WrappedKey `cbor:"7,keyasint"`           // oldest first
}

// Validate checks that the package has 1 to maxVersions keys, none empty, in ascending order of version. Backends call
// it before an import.
func (p KeyPackage) Validate(maxVersions int) error {
	if len(p.Wrapping) == 0 || len(p.Wrapping) > maxVersions {
		return fmt.Errorf("importing the wrapping key: the key package must have 1 to %d versions", maxVersions)
	}
	last := uint32(0)
	for _, k := range p.Wrapping {
		if k.Version <= last || len(k.Blob) == 0 {
			return errors.New("importing the wrapping key: the key package has an empty key, " +
				"or its versions are not in ascending order")
		}
		last = k.Version
	}
	return nil
}

// AllKeys is the version number that asks an export for all versions of the wrapping key, and for the binding key,
// which authenticates sealed records.
const AllKeys uint32 = 0

// WrappedKey is a version of the wrapping key under a transport key: RSA-OAEP on PKCS#11, a duplicate on a TPM.
type WrappedKey struct {
	Version uint32 `cbor:"1,keyasint"`
	Blob    []byte `cbor:"2,keyasint"`
}

// SameChecks reports whether two lists of key check values are equal. If so, the modules or key packages that they come
// from hold the same keys.
func SameChecks(a, b []KeyCheck) bool {
	return slices.EqualFunc(a, b, func(x, y KeyCheck) bool {
		return x.Name == y.Name && x.Version == y.Version && bytes.Equal(x.Value, y.Value)
	})
}

// KeyCheck is a key check value: 8 bytes of a MAC or encryption of a constant, equal exactly when the keys are.
type KeyCheck struct {
	Name    KeyName `cbor:"1,keyasint" json:"name"`
	Version uint32  `cbor:"2,keyasint" json:"version"`
	Value   []byte  `cbor:"3,keyasint" json:"value"`
}

// Info describes an open module.
type Info struct {
	Kind         string // "pkcs11" or "tpm"
	Manufacturer string
	Model        string
	Serial       string
	Firmware     string
	Label        string // of the token; empty on a TPM
	// Apart is true if the module's process runs as a different user from the node's. Otherwise, an attacker who takes
	// over the node's process can read the file with the PIN.
	Apart bool
	// KeepsTransport is true if the module has a permanent transport key, which operators approve once. That is safe
	// because such a module protects imported keys even from those who can use it.
	KeepsTransport bool
	// Software says that the module computes on the thread that calls it, so that a call has nothing to wait for.
	Software bool
	// Warning names a weakness or fault of a module that is in use all the same, and what to do. Empty: there is none.
	// Only this field and Leaks change while a module is open.
	Warning string
	// Leaks names the ways in which the module lets keys out to whoever has its PIN, with commas between them.
	// It is empty if none was found. Warning explains them.
	Leaks string `cbor:",omitempty"`
}

// WarningKeyWithoutPIN is part of Info.Warning if a TPM has a wrapping key that its PIN doesn't protect.
const WarningKeyWithoutPIN = "module.pin_file is set, but the wrapping key in the TPM works without the PIN"

// Limits are what a module can hold and do at once.
type Limits struct {
	Sessions int // sessions that may be open together
	Resident int // loaded seeds that may stay in the module together
}

// Handle names a seed that is loaded in the module. It is valid in every session of the backend until Unload, until
// the session that loaded it closes, or until the module goes away.
type Handle uint64

// Backend is one module, opened and logged in. Its methods are safe for concurrent use.
type Backend interface {
	Info() Info
	Limits() Limits

	// OpenSession opens a session. It fails with ErrGone when the module does not answer or was taken away.
	OpenSession(ctx context.Context) (Session, error)

	// Recover brings a module back after ErrGone: it re-initialises, finds the token by its serial and logs in once.
	// Every older Session and Handle is dead afterwards. A refused PIN is ErrPIN: it is final, and no later Recover
	// tries that PIN again. Only the Pool calls it, never twice at once.
	Recover(ctx context.Context) error

	// SealUnder chooses the version of the wrapping key that seals new records, until the backend is closed. By
	// default, a module that has exactly one version seals under it, and keeps doing so when it gets more. A module
	// that has several when it is opened refuses to seal until one is chosen.
	SealUnder(version uint32)

	// Close ends all sessions and the login.
	Close() error
}

// Session performs operations in a module. It isn't safe for concurrent use: the Pool gives it one call at a time. A
// call that has begun can't be cancelled. Apart from ErrGone, ErrSession, ErrTag and ErrNoKey, an error only means that
// this operation was refused.
type Session interface {
	// Ping proves that the module, and the wrapping key on it, still answer from the hardware itself and not from a
	// cache of the library's. Before the wrapping key exists it proves only that the token answers.
	Ping() error

	// GenerateSeed makes a seed of h's output length inside the module and seals it (see Backend.SealUnder). With a
	// recipient it also seals it to that device key; the envelope is bound to b. The seed object is destroyed.
	GenerateSeed(b Binding, h Hash, recipient *ecdh.PublicKey) (SealedSeed, *Envelope, error)
	// RevealSeed makes a seed of h's output length that the caller sees once, for a QR code.
	RevealSeed(b Binding, h Hash) (SealedSeed, *Secret, error)
	// ImportSeed seals a seed of 10 to 256 bytes that already exists elsewhere.
	ImportSeed(b Binding, h Hash, seed *Secret) (SealedSeed, error)

	// Load checks the tag (ErrTag) and unseals. MAC computes HMAC over each message with a loaded seed of hash h.
	Load(b Binding, s SealedSeed) (Handle, error)
	MAC(seed Handle, h Hash, messages [][]byte) ([][]byte, error)
	Unload(seed Handle) error

	// CreateWrappingKey makes a version of the wrapping key that ExportTo can export. Version 1 starts a new cluster,
	// and comes with the binding key. The version must be newer than all others on the module.
	CreateWrappingKey(version uint32) error
	// DestroyWrappingKey destroys a version, so that this module can no longer unseal anything under it. It refuses the
	// version that seals new records. Repeating it is harmless.
	DestroyWrappingKey(version uint32) error
	// GenerateClusterKey makes one of the replicated cluster keys, sealed. The clear key is destroyed.
	GenerateClusterKey(name KeyName, version uint32) (SealedKey, error)
	// InstallClusterKey checks the tag and loads a replicated key, so that KeyedMAC and Sign can use it. Installing the
	// same key again, in another record, replaces it; another key of this name and version is ErrAnotherKey. The other
	// methods know it by KeyName.OfVersion. The Pool installs keys again after Recover.
	InstallClusterKey(SealedKey) error
	// KeyedMAC computes HMAC-SHA-256 with an installed cluster key (KeyCode, KeyPepper).
	KeyedMAC(name KeyName, messages [][]byte) ([][]byte, error)
	// BindingMAC computes HMAC-SHA-256 with the binding key, which every node's token holds from its joining on. The
	// message begins with a domain string of its own: the Pool sees to it.
	BindingMAC(message []byte) ([]byte, error)
	// KeyChecks gives the check values of the wrapping keys and the binding key on this module.
	KeyChecks() ([]KeyCheck, error)

	// CreateNodeKey makes the identity or log key if the module has none, and returns its public key either way.
	CreateNodeKey(name KeyName) (crypto.PublicKey, error)
	// PublicKey returns the public half of a node key, or of an installed cluster key.
	PublicKey(name KeyName) (crypto.PublicKey, error)
	// Sign signs a digest (ECDSA: ASN.1 DER) or a message (Ed25519) with a node key or an installed cluster key.
	Sign(name KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error)

	// CreateDayKey makes the node's key for a day (see DayKey), unless it exists. Its private half can't be exported,
	// copied or changed. DayKeys lists the days that have a key. OpenDay decrypts what was sealed to one. DestroyDayKey
	// destroys one irreversibly, and may be repeated. After it, OpenDay returns ErrNoKey.
	CreateDayKey(day uint32) (DayKey, error)
	DayKeys() ([]uint32, error)
	OpenDay(day uint32, sealed []byte) (*Secret, error)
	DestroyDayKey(day uint32) error

	// CreateTransportKey makes the key pair with which a node imports the wrapping key. Keys imported with it can't be
	// exported again. The pair is for one use, and replaces an older one. With Info.KeepsTransport, the module has one
	// permanent pair instead.
	CreateTransportKey() (pkix []byte, err error)
	// CreateSpareKey is CreateTransportKey for a second safe, which can export the imported keys as the first safe can.
	CreateSpareKey() (pkix []byte, err error)
	// ExportTo wraps a version of the wrapping key to a transport key that the security officer marked trusted; any
	// other recipient is refused by the module itself (ErrUntrusted). The trusted public key is destroyed afterwards.
	// AllKeys is for a module that has none: all versions, and the binding key.
	ExportTo(pkix []byte, version uint32) (KeyPackage, error)
	// ImportFrom compares the check values of all keys in a package, and takes in those that the module lacks. It
	// destroys a transport key for one use whatever happens. It can't tell who made the package.
	ImportFrom(KeyPackage) error

	// CreateResealingKey and StartResealing prepare a safe for Reseal. A seed that the wrapping key has unsealed can't
	// be wrapped again. So the safe makes a copy of the wrapping key without that restriction, by wrapping it to a key
	// of its own. The security officer must mark that key trusted between the two calls. The copy lasts until the login
	// ends.
	CreateResealingKey() (pkix []byte, err error)
	StartResealing() error
	// Reseal unseals a seed or a cluster key that a version has sealed, and seals it under the version of SealUnder.
	// ErrNoKey: resealing has not started, or the module was lost since.
	Reseal(from uint32, blob []byte) (resealed []byte, err error)

	// ReplaceSeed verifies a seed that the safe has re-wrapped, and returns its new record. A node has both versions of
	// the wrapping key, so it needn't trust the safe: its module checks that resealed, under the version of SealUnder,
	// holds the same seed as old. It returns ErrTag if old doesn't belong to b, and ErrAnotherKey if the seeds differ.
	ReplaceSeed(b Binding, old SealedSeed, resealed []byte) (SealedSeed, error)
	// ReplaceClusterKey is ReplaceSeed for a cluster key.
	ReplaceClusterKey(old SealedKey, resealed []byte) (SealedKey, error)

	Close() error
}

// Errors that a backend translates its vendor's codes into.
var (
	// ErrGone: the module does not answer, or its token was taken away. Nothing was done.
	ErrGone = errors.New("the module is gone")
	// ErrSession: this session or a handle in it is dead, the module itself may be well. Nothing was done; open another
	// session and load again.
	ErrSession = errors.New("the module's session is dead")
	// ErrPIN: the PIN was refused or is locked. It is never tried again.
	ErrPIN = errors.New("the module refused the PIN")
	// ErrAnotherPIN is the ErrPIN of a TPM whose keys were made with a different PIN, perhaps by another installation.
	ErrAnotherPIN = fmt.Errorf("it was made with another PIN: %w", ErrPIN)
	// ErrTag: a sealed record is not the one that was made for this binding.
	ErrTag = errors.New("the sealed record's tag does not match: the record was changed, " +
		"or belongs to another account or cluster")
	// ErrNoKey: the named key is not on this module, or not installed.
	ErrNoKey = errors.New("no such key on the module")
	// ErrUntrusted: the recipient of an export is not marked trusted by the security officer.
	ErrUntrusted = errors.New("the transport key is not marked trusted")
	// ErrAnotherKey: a re-wrapped record can't be unwrapped, or holds a different seed or key from the original.
	ErrAnotherKey = errors.New("the re-wrapped record does not hold the same key")
	// ErrHash: the module computes no HMAC with this hash.
	ErrHash = errors.New("the module does not support this hash algorithm")
	// ErrFull: the module has no room for another object.
	ErrFull = errors.New("the module is full")
	// ErrBusy: no session came free before the context ended. Nothing was done.
	ErrBusy = errors.New("the module is busy")
	// ErrGuesses: the rate limit for this account's wrong codes is reached. No code is compared, so even a right one
	// gets this error.
	ErrGuesses = errors.New("too many wrong codes were tried for this account; wait a quarter of an hour")
	// ErrStep: an attempt asks for too many steps, or for steps too far from the clock of the module's process.
	ErrStep = errors.New("the code's time step is too far from the clock of the module's process")
	// ErrUnfit: the module lacks a required function or protection. The message says which, and why.
	ErrUnfit = errors.New("the module is not fit for use")
)

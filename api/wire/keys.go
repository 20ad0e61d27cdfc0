package wire

import "time"

// SourceHeader is the header with which a client divides its share of a busy TPM, for example among its gateways. It has
// up to 128 printable ASCII characters. A space separates a wider name, such as a network, from a narrower one.
const SourceHeader = "Request-Source"

// RootsHeader is the header with which a client tells which roots it trusts. For each certificate in authority.pem, it has the first
// 16 hexadecimal digits of the SHA-256 of the public key (PKIX DER). Spaces separate them, and the first 16 count.
const RootsHeader = "Trusted-Roots"

// Keys are the keys of the cluster and of its nodes.
type Keys struct {
	List []Key `json:"list"`
	// Absent until all keys have been rotated once.
	Rotation *Rotation `json:"rotation,omitzero"`
	// The roots that rotations have created, and that haven't been retired, oldest first.
	Roots []SignedRoot `json:"roots,omitzero"`
}

// Key is one version of a key.
type Key struct {
	// As log entries have it.
	Name string `json:"name" example:"pepper"`
	// Absent for a key of the whole cluster.
	Node    string `json:"node,omitzero" example:"n1"`
	Version uint32 `json:"version"`
	// An old version only decrypts or verifies what was made with it.
	State string `json:"state" enum:"active,next,old"`
	// When it was made or approved. Absent if the cluster doesn't know.
	Since time.Time `json:"since,omitzero"`
}

// Rotation is what is left to do after the last rotation of all keys.
type Rotation struct {
	// The version of the device-trust key, the code key and the pepper, and of the newest root.
	Version uint32 `json:"version"`
	// The version of the root that certifies the nodes.
	Authority uint32 `json:"authority"`
	// When the node last counted the following. Absent until it has.
	CountedAt time.Time `json:"counted_at,omitzero"`
	// Sets of backup codes, app passwords and recovery keys that are checked with an old pepper.
	OldPepperSecrets int64 `json:"old_pepper_secrets"`
	// Seeds, sets of backup codes, app passwords and recovery keys that a stolen node may have.
	ExposedCredentials int64 `json:"exposed_credentials"`
}

// SignedRoot is a new root of the cluster's CA. Take it only if the newest root that you trust names the safe, and has the same
// common name and no higher version. The version is the serial number in the subject; without one it is 1.
type SignedRoot struct {
	// DER.
	Certificate []byte `json:"certificate"`
	// PKIX DER. A root names it by the URI "ni:///sha-256;" with its hash in base64url.
	SafeKey []byte `json:"safe_key"`
	// The safe's signature over "strongroom new root v1\nroot: SHA-256 HASH\n", with the certificate's hash in lower-case hexadecimal
	// digits. ECDSA with SHA-256, in ASN.1 DER.
	Signature []byte `json:"signature"`
	// The same over "strongroom end of earlier roots v1\nroot: SHA-256 HASH\n". With it, delete the cluster's other roots up to this version.
	EndSignature []byte `json:"end_signature,omitzero"`
}

package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"

	"strongroom.internal/hsm/message"
)

// digest is 64 bits of SHA-256 over the parts: enough to tell the requests of one client apart.
func digest(parts ...string) uint64 {
	var room [1024]byte
	sum := sha256.Sum256(message.Append(room[:0], parts...))
	return binary.BigEndian.Uint64(sum[:])
}

// digestSignature is a digest of a signature and of the time that is signed with it.
func digestSignature(at Time, signature []byte, more ...string) uint64 {
	return digest(append([]string{message.Uint64(uint64(at)), string(signature)}, more...)...)
}

func sha256Hex(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// saltedHash is the first 32 hex digits of the message's HMAC. It overwrites the message.
func saltedHash(salt, message []byte) string { return hashToHex(hmac.New(sha256.New, salt), message) }

// hashToHex is saltedHash with an HMAC that is new or was reset.
func hashToHex(mac hash.Hash, message []byte) string {
	mac.Write(message)
	return hex.EncodeToString(mac.Sum(message[:0])[:16])
}

// decoyMAC is compared instead of a MAC that doesn't exist, so that the check takes the same time.
var decoyMAC [MACSize]byte

// RequestID is the first 16 bytes of SHA-256 over the actor and its Idempotency-Key. So two clients never share one.
type RequestID [16]byte

// Pseudonym is the account's name in the log: the first 32 hex digits of HMAC-SHA-256 under the account's salt over the
// domain string, the tenant and the account, each after its length in four bytes, high byte first. Without the salt,
// nobody can find the account, not even by trying all names.
func Pseudonym(salt []byte, tenant, account string) string {
	return hashAccount(hmac.New(sha256.New, salt), tenant, account)
}

// Domain strings, so that no pseudonym is ever equal to a request's id.
const (
	pseudonymDomain = "strongroom/pseudonym/v1"
	requestDomain   = "strongroom/log-request/v1"
)

// LogRequest is a request's id in the account's log entries: the first 32 hex digits of HMAC-SHA-256 under the
// account's salt over the domain string, after its length as above, and the id's 16 bytes. It is empty for the zero id.
// An Idempotency-Key may contain an account's name. Once the salt is erased, the log can't be searched for it.
func LogRequest(salt []byte, id RequestID) string { return hashRequest(hmac.New(sha256.New, salt), id) }

func hashAccount(mac hash.Hash, tenant, account string) string {
	return hashToHex(mac, message.New(pseudonymDomain, tenant, account))
}

func hashRequest(mac hash.Hash, id RequestID) string {
	if id == (RequestID{}) {
		return ""
	}
	var room [64]byte
	return hashToHex(mac, append(message.Append(room[:0], requestDomain), id[:]...))
}

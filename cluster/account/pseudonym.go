package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"strongroom.internal/hsm/message"
)

// Domain strings, so that no pseudonym is ever equal to a request's id.
const (
	pseudonymDomain = "strongroom/pseudonym/v1"
	requestDomain   = "strongroom/log-request/v1"
)

// Pseudonym is the account's name in the log: the first 32 hex digits of HMAC-SHA-256 under the account's salt over the
// domain string, the tenant and the account, each after its length in four bytes, high byte first. Without the salt,
// nobody can find the account, not even by trying all names.
func Pseudonym(salt []byte, tenant, account string) string {
	var room [512]byte
	return saltedHash(salt, message.Append(room[:0], pseudonymDomain, tenant, account))
}

// LogRequest is a request's id in the account's log entries: the first 32 hex digits of HMAC-SHA-256 under the
// account's salt over the domain string, after its length as above, and the id's 16 bytes. It is empty for the zero id.
// An Idempotency-Key may contain an account's name. Once the salt is erased, the log can't be searched for it.
func LogRequest(salt []byte, id RequestID) string {
	if id == (RequestID{}) {
		return ""
	}
	var room [64]byte
	return saltedHash(salt, append(message.Append(room[:0], requestDomain), id[:]...))
}

// saltedHash is the first 32 hex digits of the message's HMAC. It overwrites the message.
func saltedHash(salt, message []byte) string {
	h := hmac.New(sha256.New, salt)
	h.Write(message)
	return hex.EncodeToString(h.Sum(message[:0])[:16])
}

package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"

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
	return hashAccount(hmac.New(sha256.New, salt), tenant, account)
}

// LogRequest is a request's id in the account's log entries: the first 32 hex digits of HMAC-SHA-256 under the
// account's salt over the domain string, after its length as above, and the id's 16 bytes. It is empty for the zero id.
// An Idempotency-Key may contain an account's name. Once the salt is erased, the log can't be searched for it.
func LogRequest(salt []byte, id RequestID) string { return hashRequest(hmac.New(sha256.New, salt), id) }

// hashAccountAndRequest returns a command's Pseudonym and LogRequest. It sets up their HMAC only once.
func hashAccountAndRequest(salt []byte, cmd *Command) (pseudonym, request string) {
	mac := hmac.New(sha256.New, salt)
	pseudonym = hashAccount(mac, cmd.Tenant, cmd.Account)
	mac.Reset()
	return pseudonym, hashRequest(mac, cmd.Request)
}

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

// saltedHash is the first 32 hex digits of the message's HMAC. It overwrites the message.
func saltedHash(salt, message []byte) string { return hashToHex(hmac.New(sha256.New, salt), message) }

// hashToHex is saltedHash with an HMAC that is new or was reset.
func hashToHex(mac hash.Hash, message []byte) string {
	mac.Write(message)
	return hex.EncodeToString(mac.Sum(message[:0])[:16])
}

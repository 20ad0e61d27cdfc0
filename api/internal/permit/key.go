package permit

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/message"
)

// Key is a result of node.PermitKey.
type Key []byte

// Owner names the account that a value is for.
type Owner struct {
	Tenant, Account string
	// Scope is what else the value is bound to. If that changes, the value is void.
	Scope []byte
}

// ScopeOfAccount returns the Scope of all that stands for a second factor. It has the account's salt, which no answer
// shows, so the key alone lets nobody past that factor. It changes with a restore, and when the account is created again.
func ScopeOfAccount(state *account.State) []byte {
	return message.New(string(state.Salt), message.Uint32(state.Epoch))
}

const macSize = account.RepeatSize

func (k Key) computeMAC(domain string, owner Owner, parts ...string) []byte {
	mac := hmac.New(sha256.New, k)
	mac.Write(message.New(domain, owner.Tenant, owner.Account, string(owner.Scope)))
	mac.Write(message.Append(nil, parts...))
	return mac.Sum(nil)[:macSize]
}

// SignInSuffix returns what follows a sign-in's id for the client that began it: a dot and the secret.
func (k Key) SignInSuffix(owner Owner, signInID string) string {
	return "." + hex.EncodeToString(k.computeMAC("strongroom/sign-in-secret/v1", owner, signInID))
}

// SplitSignInID separates a sign-in's id from its SignInSuffix, which is empty if the text has none.
func SplitSignInID(text string) (id, suffix string) {
	at := strings.LastIndexByte(text, '.')
	if at <= 0 || len(text)-at-1 != hex.EncodedLen(macSize) {
		return text, ""
	}
	return text[:at], text[at:]
}

// ProofMAC returns account.Command.ProofMAC. The parts are a secret of the browser's session, and the proof.
func (k Key) ProofMAC(owner Owner, parts ...string) []byte {
	return k.computeMAC("strongroom/double-click/v1", owner, parts...)
}

// BrowserID returns the id of the browser that a sign-in is to remember. Both clicks of a double click get the same.
func (k Key) BrowserID(owner Owner, signInID string) string {
	return hex.EncodeToString(k.computeMAC("strongroom/remembered-browser/v1", owner, signInID))
}

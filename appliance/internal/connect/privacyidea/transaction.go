package privacyidea

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"strongroom.internal/hsm/message"
)

// transactionMACSize is the length of a transaction id's MAC, in hexadecimal digits.
const transactionMACSize = 32

// sealTransaction makes the transaction id of a sign-in that this client has begun: its id, and a MAC that binds it to its account.
// Each connector with the client's secret can check it.
func (c Client) sealTransaction(account, signIn string) string {
	mac := hmac.New(sha256.New, c.Secret[:])
	mac.Write(message.New("strongroom/privacyidea-transaction/v1", account, signIn))
	return signIn + hex.EncodeToString(mac.Sum(nil))[:transactionMACSize]
}

// openTransaction returns the sign-in of a transaction id. It is false unless sealTransaction has made the id for this account.
func (c Client) openTransaction(account, transaction string) (signIn string, ok bool) {
	signIn = transaction[:max(0, len(transaction)-transactionMACSize)]
	return signIn, signIn != "" && hmac.Equal([]byte(transaction), []byte(c.sealTransaction(account, signIn)))
}

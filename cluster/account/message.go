package account

import (
	"crypto/sha256"
	"encoding/binary"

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

// TextProofMessage returns the start of the message that a new device signs to prove that it received a text message
// itself: the domain string, tenant, account, sign-in, nonce and phone. The SHA-256 of the code's digits has to follow.
func TextProofMessage(tenant, account string, signIn *SignIn, phone string) []byte {
	return message.New("strongroom/text-proof/v1", tenant, account, signIn.ID, string(signIn.Nonce), phone)
}

// CodeInfo is the info string of HPKE for a code that is sealed to a device: the domain string, tenant, account, sign-in,
// device, and the number of the code as eight bytes, high byte first.
func CodeInfo(tenant, account, signInID, device string, number uint32) []byte {
	return message.New("strongroom/sealed-code/v1", tenant, account, signInID, device, message.Uint64(uint64(number)))
}

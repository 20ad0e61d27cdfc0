package account

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/hsm/message"
)

// Phone numbers are sealed, so that a copy of a disk doesn't have them. Each account has two keys. Only a module can
// make them: they are MACs under the pepper. One is for AES-256-GCM, and the other makes the nonce from the number. So the
// same number of an account always gives the same text, and the account knows the numbers that it has.
//
// A sealed number is a tilde, the nonce and the ciphertext in base64, and the last two digits, which everybody may see.

const (
	// paddedNumberSize is the length to which numbers are padded before encryption, which hides their real length.
	// E.164 allows fifteen digits and a plus sign.
	paddedNumberSize = 16
	// sealedNumberSize is the length of the text: a nonce has 12 bytes, and a tag 16.
	sealedNumberSize = 1 + (12+paddedNumberSize+16)*4/3 + 1 + 2
)

// NumberMessages returns the inputs from which the module derives the two keys that encrypt an account's phone numbers.
// Each key is an input's MAC under the pepper, a secret key in the module.
func NumberMessages(tenant, account string) [][]byte {
	const domain = "strongroom/phone-number/v1"
	return [][]byte{message.New(domain, tenant, account, "1"), message.New(domain, tenant, account, "2")}
}

// SealNumber seals a phone number in E.164 format.
func SealNumber(keys [][]byte, number string) string {
	aead := numberCipher(keys)
	h := hmac.New(sha256.New, keys[1])
	h.Write([]byte(number))
	nonce := h.Sum(nil)[:aead.NonceSize()]
	padded := make([]byte, paddedNumberSize)
	copy(padded, number)
	return "~" + base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, padded, nil)) + number[len(number)-2:]
}

// OpenNumber decrypts a phone number that SealNumber has encrypted.
func OpenNumber(keys [][]byte, sealed string) (string, error) {
	if !isSealed(sealed) {
		return "", errors.New("opening a phone number: the stored number isn't encrypted, but should be")
	}

	box, err := base64.RawURLEncoding.DecodeString(sealed[1 : len(sealed)-2])
	if err != nil {
		return "", fmt.Errorf("opening a phone number: %w", err)
	}

	aead := numberCipher(keys)
	if len(box) < aead.NonceSize() { // base64 skips line ends
		return "", errors.New("opening a phone number: the encrypted number is truncated")
	}

	padded, err := aead.Open(nil, box[:aead.NonceSize()], box[aead.NonceSize():], nil)
	if err != nil {
		return "", fmt.Errorf("opening a phone number: %w", err)
	}
	return string(bytes.TrimRight(padded, "\x00")), nil
}

func numberCipher(keys [][]byte) cipher.AEAD {
	block, err := aes.NewCipher(keys[0])
	if err != nil {
		panic(err) // a MAC has 32 bytes
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	return aead
}

func isSealed(number string) bool { return len(number) == sealedNumberSize && number[0] == '~' }

// isValidStoredNumber accepts what is stored: a sealed number, or one in E.164 format, as earlier releases stored it.
func isValidStoredNumber(s string) bool { return isSealed(s) || isE164(s) }

// checkNewNumber checks that a number in a command is printable ASCII. Notices have its last two bytes, which must be text.
func (v *validation) checkNewNumber(s string) {
	v.check(!strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' }), "number", "must be printable ASCII")
}

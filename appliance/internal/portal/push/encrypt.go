package push

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// recipient has the keys of a browser.
type recipient struct {
	publicKey  *ecdh.PublicKey
	authSecret []byte
}

const (
	publicKeySize = 65 // an uncompressed point of P-256
	saltSize      = 16
	recordSize    = 4096
	// lastRecord follows the text of the only record (RFC 8188, Section 2).
	lastRecord = 2
	// maxBody is the smallest limit among the push services: that of Mozilla's for Android.
	maxBody = 2744
)

// encrypt returns the body of a push, in the content coding aes128gcm.
func (to recipient) encrypt(text []byte) ([]byte, error) {
	ephemeral, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt)
	body, err := to.encryptWith(ephemeral, salt, text)
	if len(body) > maxBody {
		return nil, fmt.Errorf("a push of %d bytes is over the limit of %d", len(body), maxBody)
	}
	return body, err
}

// encryptWith follows RFC 8291, Section 3.4.
func (to recipient) encryptWith(ephemeral *ecdh.PrivateKey, salt, text []byte) ([]byte, error) {
	shared, err := ephemeral.ECDH(to.publicKey)
	if err != nil {
		return nil, err
	}
	senderKey := ephemeral.PublicKey().Bytes()
	keyInfo := "WebPush: info\x00" + string(to.publicKey.Bytes()) + string(senderKey)

	// These fail only for sizes that are wrong.
	material, _ := hkdf.Key(sha256.New, shared, to.authSecret, keyInfo, 32)
	contentKey, _ := hkdf.Key(sha256.New, material, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, _ := hkdf.Key(sha256.New, material, salt, "Content-Encoding: nonce\x00", 12)
	block, _ := aes.NewCipher(contentKey)
	aead, _ := cipher.NewGCM(block)

	header := binary.BigEndian.AppendUint32(slices.Clone(salt), recordSize)
	header = append(header, publicKeySize)
	header = append(header, senderKey...)
	return aead.Seal(header, nonce, append(slices.Clone(text), lastRecord), nil), nil
}

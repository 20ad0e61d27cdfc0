package push

import (
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"
)

// Subscription says where a browser gets pushes, and for which key. Its JSON is that of PushSubscription.toJSON.
type Subscription struct {
	Endpoint string // whoever knows it can tell when the device is gone, so it is never logged
	P256DH   string // the browser's public key, in base64url
	Auth     string // its authentication secret, in base64url
	Language string // the tag of the app's language; it is sealed, but no part of the JSON
}

type subscriptionJSON struct {
	Endpoint string `json:"endpoint"`
	Keys     struct {
		P256DH string `json:"p256dh"`
		Auth   string `json:"auth"`
	} `json:"keys"`
}

const (
	// maxEndpoint keeps a sealed subscription under the cluster's limit of 4 KiB. Microsoft's endpoints are the longest, near 500 bytes.
	maxEndpoint    = 2048
	authSecretSize = 16
	// languageMark stands before and after the language in a sealed subscription. No endpoint begins with it.
	languageMark = "\x00"
)

func (s Subscription) MarshalJSON() ([]byte, error) {
	encoded := subscriptionJSON{Endpoint: s.Endpoint}
	encoded.Keys.P256DH, encoded.Keys.Auth = s.P256DH, s.Auth
	return json.Marshal(encoded)
}

func (s *Subscription) UnmarshalJSON(text []byte) error {
	var decoded subscriptionJSON
	err := json.Unmarshal(text, &decoded)
	*s = Subscription{Endpoint: decoded.Endpoint, P256DH: decoded.Keys.P256DH, Auth: decoded.Keys.Auth}
	return err
}

// Format hides the subscription from logs.
func (Subscription) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("(redacted)")) }

// parseKeys returns the keys of the subscription's browser.
func (s Subscription) parseKeys() (recipient, error) {
	point, err := decodeBase64URL(s.P256DH)
	if err != nil {
		return recipient{}, errors.New("the subscription's key p256dh is not base64url")
	}
	publicKey, err := ecdh.P256().NewPublicKey(point)
	if err != nil {
		return recipient{}, errors.New("the subscription's key p256dh is not a point of P-256")
	}
	authSecret, err := decodeBase64URL(s.Auth)
	if err != nil || len(authSecret) != authSecretSize {
		return recipient{}, fmt.Errorf("the subscription's key auth must have %d bytes, in base64url", authSecretSize)
	}
	return recipient{publicKey: publicKey, authSecret: authSecret}, nil
}

// decodeBase64URL decodes base64url with or without padding, which some browsers add.
func decodeBase64URL(text string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
}

// Seal checks a subscription, and returns the value for the field push of the device. It connects to nobody.
//
// The same subscription of a device always gives the same value. So a caller sees without a write that nothing has changed.
func (s *Sender) Seal(account, deviceID string, subscription Subscription) (string, error) {
	if _, err := s.hosts.checkEndpoint(subscription.Endpoint); err != nil {
		return "", err
	}
	keys, err := subscription.parseKeys()
	if err != nil {
		return "", err
	}
	plain := append(keys.publicKey.Bytes(), keys.authSecret...)
	if subscription.Language != "" {
		plain = append(plain, languageMark+subscription.Language+languageMark...)
	}
	plain = append(plain, subscription.Endpoint...)
	owner := encodeOwner(account, deviceID)

	mac := hmac.New(sha256.New, s.key.deriveSecret(purposeNonce))
	mac.Write(owner)
	mac.Write(plain)
	nonce := mac.Sum(nil)[:chacha20poly1305.NonceSizeX]
	aead, _ := chacha20poly1305.NewX(s.key.deriveSecret(purposeSeal)) // the key has the right size
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, plain, owner)), nil
}

var errOtherKey = errors.New("the push subscription was encrypted with another key_file, or made by another program")

// unseal returns the subscription that Seal has sealed for this device.
func (s *Sender) unseal(account, deviceID, text string) (Subscription, error) {
	const nonceSize = chacha20poly1305.NonceSizeX
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(sealed) < nonceSize {
		return Subscription{}, errOtherKey
	}
	aead, _ := chacha20poly1305.NewX(s.key.deriveSecret(purposeSeal))
	plain, err := aead.Open(nil, sealed[:nonceSize], sealed[nonceSize:], encodeOwner(account, deviceID))
	if err != nil || len(plain) < publicKeySize+authSecretSize {
		return Subscription{}, errOtherKey
	}
	subscription := Subscription{
		P256DH:   base64.RawURLEncoding.EncodeToString(plain[:publicKeySize]),
		Auth:     base64.RawURLEncoding.EncodeToString(plain[publicKeySize:][:authSecretSize]),
		Endpoint: string(plain[publicKeySize+authSecretSize:]),
	}
	if rest, hasLanguage := strings.CutPrefix(subscription.Endpoint, languageMark); hasLanguage {
		subscription.Language, subscription.Endpoint, _ = strings.Cut(rest, languageMark)
	}
	return subscription, nil
}

// FindLanguage returns the language of a sealed subscription; empty if it has none, or can't be opened.
func (s *Sender) FindLanguage(account, deviceID, sealed string) string {
	subscription, _ := s.unseal(account, deviceID, sealed)
	return subscription.Language
}

// encodeOwner binds a sealed subscription to its device. Neither name can have a zero byte.
func encodeOwner(account, deviceID string) []byte {
	return []byte(account + "\x00" + deviceID + "\x00")
}

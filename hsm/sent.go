package hsm

import (
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"fmt"
)

// TextSent returns the digits of a sent code in clear, for a text message or a voice call.
func (p *Pool) TextSent(ctx context.Context, c SentCode) (*Secret, error) {
	return callWithRetry(ctx, p, func(s Session) (*Secret, error) {
		macs, err := computeSentMACs(s, []SentCode{c})
		if err != nil {
			return nil, p.confirmBySelfTest(s, err)
		}
		defer wipeMACs(macs)

		if err := p.confirmLoadedKey(s, KeyCode.OfVersion(c.Version)); err != nil {
			return nil, err
		}
		return NewSecret([]byte(c.codeFromMAC(macs[0]).Reveal())), nil
	})
}

// SealSent seals the digits of a code to the key of a device, so that nobody who carries it can read it.
//
// It is HPKE (RFC 9180) in base mode with DHKEM(P-256, HKDF-SHA256), HKDF-SHA256 and AES-256-GCM: the encapsulated key
// (65 bytes) and the ciphertext of the digits in ASCII.
func (p *Pool) SealSent(ctx context.Context, c SentCode, device *ecdh.PublicKey, info []byte) ([]byte, error) {
	key, err := hpke.NewDHKEMPublicKey(device)
	if err != nil {
		return nil, fmt.Errorf("sealing a code: %w", err)
	}
	digits, err := p.TextSent(ctx, c)
	if err != nil {
		return nil, err
	}
	defer digits.Destroy()
	sealed, err := hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, digits.Reveal())
	if err != nil {
		return nil, fmt.Errorf("sealing a code: %w", err)
	}
	return sealed, nil
}

// webhookAccount is the reserved account name in WebhookBinding. No real account can have it, because it contains a
// control character.
const webhookAccount = "\x00webhook"

// WebhookBinding returns the Binding (the identity to which a sealed seed is tied) of a webhook's signing secret. It
// keeps the two uses apart: an account's seed can't sign webhook notices, and a webhook's secret can't verify codes.
func WebhookBinding(tenant, destination string, version uint32) Binding {
	return Binding{Tenant: tenant, Account: webhookAccount, Credential: destination, Version: version}
}

// SignNotice computes the MAC of a notice with the secret of a webhook. A TPM is spared the self-test: the receiver
// checks the MAC, and a notice that it refuses is sent again.
func (p *Pool) SignNotice(ctx context.Context, b Binding, secret SealedSeed, content []byte) ([]byte, error) {
	if b.Account != webhookAccount {
		return nil, fmt.Errorf("signing a webhook notice: the given secret does not belong to a webhook")
	}

	macs, err := callWithRetry(ctx, p, func(s Session) ([][]byte, error) {
		macs, err := p.computeMACs(s, Evaluation{Binding: b, Seed: secret, Messages: [][]byte{content}})
		if _, isSlow := p.backend.(slowBackend); isSlow && err == nil {
			return macs, nil
		}
		return macs, p.confirmBySelfTest(s, err)
	})
	if err != nil {
		return nil, err
	}
	return macs[0], nil
}

// Pepper computes MACs under the first version of the pepper, a secret key in the module. They serve to hash passwords
// and typed input, and to derive keys for stored data. No code is made with it. The messages may differ in length. It
// refuses a message that would derive a fingerprint key.
func (p *Pool) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	return p.PepperOfVersion(ctx, 1, messages)
}

// PepperOfVersion computes MACs under a given version of the pepper, the module's key for hashing secrets: see Pepper.
func (p *Pool) PepperOfVersion(ctx context.Context, version uint32, messages [][]byte) ([][]byte, error) {
	return callWithRetry(ctx, p, func(s Session) (all [][]byte, err error) {
		for _, message := range messages {
			mac, err := computePepperMAC(s, version, message)
			if err != nil {
				return nil, p.confirmBySelfTest(s, err)
			}
			all = append(all, mac)
		}
		return all, p.confirmLoadedKey(s, KeyPepper.OfVersion(version))
	})
}

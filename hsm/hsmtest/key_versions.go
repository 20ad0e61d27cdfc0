package hsmtest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"slices"
	"testing"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

func (s Suite) testClusterKeyVersions(t *testing.T) {
	m, ctx := s.newModuleWithKey(t, hsm.PoolConfig{}), t.Context()
	fingerprint := func(key, pepper uint32) []byte {
		return must[hsm.Matched](t)(m.Match(ctx, &hsm.Attempt{Typed: counterMessage(1), TypedKey: key, Pepper: pepper})).Typed
	}
	keys := m.makeClusterKeys(t)
	fatalIfError(t, m.InstallClusterKeys(ctx, keys))
	firstPepper, before, fromFirstPepper := fingerprint(0, 0), fingerprint(2, 0), fingerprint(3, 0)
	for key := range uint32(8) { // makes the pool forget those
		fingerprint(10+key, 0)
	}
	for _, k := range keys {
		keys = append(keys, must[hsm.SealedKey](t)(m.GenerateClusterKey(ctx, k.Name, 3)))
	}
	fatalIfError(t, m.InstallClusterKeys(ctx, keys))

	if !bytes.Equal(fingerprint(0, 1), firstPepper) || !bytes.Equal(fingerprint(2, 0), before) {
		t.Error("a new pepper has changed the MACs of the old one")
	}
	newPepper := must[[][]byte](t)(m.PepperOfVersion(ctx, 3, [][]byte{counterMessage(1)}))[0]
	if !bytes.Equal(fingerprint(0, 3), newPepper) || bytes.Equal(newPepper, firstPepper) || bytes.Equal(fingerprint(3, 0), fromFirstPepper) {
		t.Error("the old pepper gives MACs of the new version")
	}
	sent := []hsm.SentCode{{Message: counterMessage(1), Digits: 8}, {Message: counterMessage(1), Digits: 8, Version: 3}}
	for i, c := range sent {
		code := must[otp.Code](t)(otp.ParseCode(string(must[*hsm.Secret](t)(m.TextSent(ctx, c)).Reveal())))
		if got := must[hsm.Matched](t)(m.Match(ctx, &hsm.Attempt{Codes: []otp.Code{code}, Sent: sent})).Sent; !slices.Equal(got, []int{i}) {
			t.Errorf("the code of version %d matches %v", c.Version, got)
		}
	}
	next := must[crypto.Signer](t)(m.Signer(ctx, hsm.KeyAuthority.OfVersion(3)))
	checkSignsCertificate(t, next)
	if next.Public().(*ecdsa.PublicKey).Equal(must[crypto.Signer](t)(m.Signer(ctx, hsm.KeyAuthority)).Public()) {
		t.Error("both versions of the authority are one key")
	}
}

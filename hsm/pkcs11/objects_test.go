package pkcs11_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"slices"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// TestForeignObjectsSurvive has another program's objects on a token, with Strongroom's labels. They are neither used nor
// destroyed.
func TestForeignObjectsSurvive(t *testing.T) {
	k := newToken(t)
	m := k.start(t)
	f := newThief(t, k)
	modulus := new(big.Int).SetBit(big.NewInt(1), 3071, 1)
	var foreign []raw.ObjectHandle
	for _, label := range []string{
		"wrapping", "binding", "transport", "transport-of-safe", "transport-of-peer", "day", "identity", "log", "check",
	} {
		for _, template := range [][]*raw.Attribute{
			{a(raw.CKA_CLASS, raw.CKO_DATA), a(raw.CKA_VALUE, "theirs")},
			{
				a(raw.CKA_CLASS, raw.CKO_SECRET_KEY), a(raw.CKA_KEY_TYPE, raw.CKK_AES), a(raw.CKA_VALUE, make([]byte, 32)),
				a(raw.CKA_ID, "theirs/\x00\x00\x00\x01"),
			},
			{
				a(raw.CKA_CLASS, raw.CKO_PUBLIC_KEY), a(raw.CKA_KEY_TYPE, raw.CKK_RSA), a(raw.CKA_MODULUS, modulus.Bytes()),
				a(raw.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
			},
		} {
			object, err := f.p.CreateObject(f.session,
				append(template, a(raw.CKA_TOKEN, true), a(raw.CKA_PRIVATE, false), a(raw.CKA_LABEL, "strongroom-"+label)))
			check(t, err)
			foreign = append(foreign, object)
		}
	}
	ctx := t.Context()
	check(t, k.Open(t).Close())
	check(t, m.CreateWrappingKey(ctx, 1))
	check(t, m.CreateWrappingKey(ctx, 2))
	m.SealUnder(2)
	check(t, m.DestroyWrappingKey(ctx, 1))
	for _, name := range []hsm.KeyName{hsm.KeyIdentity, hsm.KeyLog} {
		_, err := m.CreateNodeKey(ctx, name)
		check(t, err)
	}
	_, err := m.CreateDayKey(ctx, 1)
	check(t, err)
	check(t, m.DestroyDayKey(ctx, 1))
	if days, err := m.DayKeys(ctx); err != nil || len(days) > 0 {
		t.Errorf("there are keys of the days %v: %v", days, err)
	}
	pkix, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: modulus, E: 65537})
	check(t, err)
	m.Trust(t, pkix)
	pack, err := m.ExportTo(ctx, pkix, hsm.AllKeys)
	check(t, err)
	if err := m.ImportFrom(ctx, pack); err == nil { // which destroys all transport keys
		t.Error("a package was taken in without a transport key")
	}

	check(t, f.p.FindObjectsInit(f.session, nil))
	left, _, err := f.p.FindObjects(f.session, 100)
	check(t, err)
	check(t, f.p.FindObjectsFinal(f.session))
	for i, object := range foreign {
		if !slices.Contains(left, object) {
			t.Errorf("foreign object %d is gone", i)
		}
	}
}

// One raw point in 256 begins with 04 3F, and so does an OCTET STRING of the same length.
func TestARawPointIsNotTakenForDER(t *testing.T) {
	var point []byte
	for !bytes.HasPrefix(point, []byte{0x04, 0x3F}) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(t, err)
		point, err = key.PublicKey.Bytes()
		check(t, err)
	}
	k := newToken(t)
	m := k.start(t)
	f := newThief(t, k)
	_, err := f.p.CreateObject(f.session, []*raw.Attribute{
		a(raw.CKA_CLASS, raw.CKO_PUBLIC_KEY), a(raw.CKA_KEY_TYPE, raw.CKK_EC), a(raw.CKA_TOKEN, true),
		a(raw.CKA_LABEL, "strongroom-identity"), a(raw.CKA_ID, []byte{0, 0, 0, 1}),
		a(raw.CKA_EC_PARAMS, []byte{0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07}), a(raw.CKA_EC_POINT, point),
	})
	check(t, err)
	signer, err := m.Signer(t.Context(), hsm.KeyIdentity)
	check(t, err)
	if got, err := signer.Public().(*ecdsa.PublicKey).Bytes(); err != nil || !bytes.Equal(got, point) {
		t.Errorf("the point is %x, want %x: %v", got, point, err)
	}
}

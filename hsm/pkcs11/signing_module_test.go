//go:build e2e || race

package pkcs11_test

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
)

// NSS is unfit for a node, and good enough to sign.
func TestSigningModuleWorksOnNSS(t *testing.T) { checkSigningModuleWorks(t, newNSS(t)) }

func TestSigningModuleWorksIfHandlesEndWithTheirSession(t *testing.T) {
	const profile = "STRONGROOM_PROFILE"
	if os.Getenv(profile) == "" {
		onShim(t, "^"+t.Name()+"$", profile+"=session-handles")
		return
	}
	checkSigningModuleWorks(t, newToken(t).Config(softhsm.User))
}

func checkSigningModuleWorks(t *testing.T, c pkcs11.Config) {
	module, err := pkcs11.OpenSigningModule(c)
	check(t, err)
	defer module.Close()
	check(t, module.CheckFitness())
	message := []byte("a token")
	digest := sha256.Sum256(message)
	for kind, algorithm := range map[x509.PublicKeyAlgorithm]x509.SignatureAlgorithm{x509.RSA: x509.SHA256WithRSA, x509.ECDSA: x509.ECDSAWithSHA256} {
		made, err := module.CreateKey(kind)
		check(t, err)
		listed, err := module.ListKeys()
		if err != nil || len(listed) != 1 {
			t.Fatalf("%v: the token lists %d keys, %v", kind, len(listed), err)
		}
		signature, err := listed[0].Sign(nil, digest[:], crypto.SHA256)
		check(t, err)
		check(t, (&x509.Certificate{PublicKey: made.Public()}).CheckSignature(algorithm, message, signature))
		check(t, module.DestroyKey(made))
	}
}

func TestSigningKeysCannotLeaveTheToken(t *testing.T) {
	token := newToken(t)
	module, err := pkcs11.OpenSigningModule(token.Config(softhsm.User))
	check(t, err)
	t.Cleanup(func() { check(t, module.Close()) })
	for _, kind := range []x509.PublicKeyAlgorithm{x509.RSA, x509.ECDSA} {
		_, err := module.CreateKey(kind)
		check(t, err)
	}
	f := newThief(t, token)
	check(t, f.p.FindObjectsInit(f.session, []*raw.Attribute{a(raw.CKA_CLASS, raw.CKO_PRIVATE_KEY)}))
	keys, _, err := f.p.FindObjects(f.session, 10)
	if check(t, errors.Join(err, f.p.FindObjectsFinal(f.session))); len(keys) != 2 {
		t.Fatalf("the token has %d private keys", len(keys))
	}
	for _, key := range keys {
		values, err := f.p.GetAttributeValue(f.session, key, []*raw.Attribute{a(raw.CKA_NEVER_EXTRACTABLE, nil), a(raw.CKA_ALWAYS_SENSITIVE, nil)})
		check(t, err)
		for _, attribute := range values {
			if !bytes.Equal(attribute.Value, []byte{1}) {
				t.Errorf("attribute %#x is %v", attribute.Type, attribute.Value)
			}
		}
	}
}

func TestSigningModuleRefusesTheTokenOfANode(t *testing.T) {
	token := newToken(t)
	check(t, token.start(t).CreateWrappingKey(t.Context(), 1))
	module, err := pkcs11.OpenSigningModule(token.Config(softhsm.User))
	check(t, err)
	defer module.Close()
	if err := module.CheckFitness(); !errors.Is(err, hsm.ErrSharedWithNode) {
		t.Errorf("%v, want ErrSharedWithNode", err)
	}
}

func TestSigningModuleKeepsNoKeyThatItCannotFindAgain(t *testing.T) {
	const profile = "STRONGROOM_PROFILE"
	if os.Getenv(profile) == "" {
		onShim(t, "^"+t.Name()+"$", profile+"=no-labels")
		return
	}
	token := newToken(t)
	module, err := pkcs11.OpenSigningModule(token.Config(softhsm.User))
	check(t, err)
	t.Cleanup(func() { check(t, module.Close()) })
	for _, kind := range []x509.PublicKeyAlgorithm{x509.RSA, x509.ECDSA} {
		if _, err := module.CreateKey(kind); err == nil || !strings.Contains(err.Error(), "CKA_LABEL") {
			t.Errorf("%v: %v", kind, err)
		}
	}
	f := newThief(t, token)
	check(t, f.p.FindObjectsInit(f.session, nil))
	objects, _, err := f.p.FindObjects(f.session, 10)
	if check(t, errors.Join(err, f.p.FindObjectsFinal(f.session))); len(objects) != 0 {
		t.Errorf("the token has %d objects", len(objects))
	}
}

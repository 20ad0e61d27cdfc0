//go:build e2e || race

package pkcs11_test

import (
	"context"
	"crypto/aes"
	"errors"
	"slices"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

// A thief at the recipient has its PIN and the package on its way, before our code takes it in.
func TestThiefAtTheJoiner(t *testing.T) {
	v := newVictim(t)
	t.Run("node", func(t *testing.T) {
		meetThiefAtRecipient(t, v, "strongroom-transport", (*hsm.Pool).CreateTransportKey, false)
	})
	t.Run("safe", func(t *testing.T) {
		meetThiefAtRecipient(t, v, "strongroom-transport-of-safe", (*hsm.Pool).CreateSpareKey, true)
	})
}

func meetThiefAtRecipient(
	t *testing.T, v victim, label string, create func(*hsm.Pool, context.Context) ([]byte, error), leaves bool,
) {
	joiner := newToken(t)
	pool, backend := newPool(t, joiner)
	transport, err := create(pool, t.Context())
	if err != nil {
		t.Fatal(err)
	}
	v.Trust(t, transport)
	pack, err := v.pool.ExportTo(t.Context(), transport, hsm.AllKeys)
	if err != nil {
		t.Fatal(err)
	}
	f := newThief(t, joiner)
	key := f.labelled(label)

	t.Run("decrypts the package", func(t *testing.T) {
		for what, change := range weaker {
			if f.weakens(key, change) && f.p.SetAttributeValue(f.session, key, []*raw.Attribute{change}) == nil {
				t.Errorf("the transport key was changed to %s", what)
			}
			if f.weakens(key, change) {
				if twin, err := f.p.CopyObject(f.session, key, []*raw.Attribute{a(raw.CKA_TOKEN, false), change}); err == nil {
					t.Errorf("the transport key was copied with %s", what)
					_ = f.p.DestroyObject(f.session, twin)
				}
			}
		}
		if err := f.p.DecryptInit(f.session, f.oaep(pack), key); err == nil {
			t.Error("the transport key decrypts")
		}
	})
	type attributes []*raw.Attribute
	limit := a(raw.CKA_ALLOWED_MECHANISMS,
		slices.Concat(a(0, raw.CKM_SHA256_HMAC).Value, a(0, ckmAESKeyWrapPad).Value, a(0, 0x210B).Value))
	// asked is what ImportFrom asks for, but for the wrapping key's own unwrap template.
	asked := attributes{
		a(raw.CKA_CLASS, raw.CKO_SECRET_KEY), a(raw.CKA_TOKEN, false), a(raw.CKA_PRIVATE, true), limit,
		a(raw.CKA_SENSITIVE, true), a(raw.CKA_EXTRACTABLE, leaves), a(raw.CKA_WRAP_WITH_TRUSTED, true),
		a(raw.CKA_ENCRYPT, false), a(raw.CKA_DECRYPT, false), a(raw.CKA_UNWRAP, true), a(raw.CKA_DERIVE, false),
		a(raw.CKA_COPYABLE, false), a(raw.CKA_MODIFIABLE, false),
	}
	unwrap := func(blob []byte, keyType uint, template attributes) (raw.ObjectHandle, error) {
		return f.p.UnwrapKey(f.session, f.oaep(pack), key, blob, append(attributes{a(raw.CKA_KEY_TYPE, keyType)}, template...))
	}
	with := func(changes ...*raw.Attribute) attributes {
		template := slices.Clone(asked)
		for _, change := range changes {
			i := slices.IndexFunc(template, func(a *raw.Attribute) bool { return a.Type == change.Type })
			template[i] = change
		}
		return template
	}
	// Many such questions would decrypt a package (Bleichenbacher, 1998).
	t.Run("asks for the padding", func(t *testing.T) {
		_, err := f.p.UnwrapKey(f.session, mechanism(raw.CKM_RSA_PKCS, nil), key, pack.Binding,
			append(attributes{a(raw.CKA_KEY_TYPE, raw.CKK_GENERIC_SECRET)}, asked...))
		if !errors.Is(err, raw.Error(raw.CKR_MECHANISM_INVALID)) {
			t.Errorf("PKCS #1 v1.5 gets %v", err)
		}
	})
	t.Run("lifts the limit on mechanisms", func(t *testing.T) {
		_, err := unwrap(pack.Wrapping[0].Blob, raw.CKK_AES, asked)
		check(t, err)

		unlimited := slices.DeleteFunc(slices.Clone(asked), func(a *raw.Attribute) bool { return a == limit })
		for _, template := range []attributes{unlimited, with(a(raw.CKA_ALLOWED_MECHANISMS, raw.CKM_AES_CBC))} {
			if _, err := unwrap(pack.Wrapping[0].Blob, raw.CKK_AES, template); err == nil {
				t.Error("the wrapping key arrives without its limit")
			}
		}
	})
	for name, template := range map[string]attributes{
		"bare":        asked[:2],
		"as we ask":   asked,
		"readable":    with(a(raw.CKA_SENSITIVE, false)),
		"to leave":    with(a(raw.CKA_EXTRACTABLE, true)),
		"to anybody":  with(a(raw.CKA_WRAP_WITH_TRUSTED, false)),
		"modifiable":  with(a(raw.CKA_MODIFIABLE, true)),
		"copyable":    with(a(raw.CKA_COPYABLE, true)),
		"deriving":    with(a(raw.CKA_DERIVE, true)),
		"decrypting":  with(a(raw.CKA_DECRYPT, true)),
		"all of them": with(a(raw.CKA_SENSITIVE, false), a(raw.CKA_WRAP_WITH_TRUSTED, false), a(raw.CKA_DECRYPT, true)),
	} {
		t.Run("unwraps "+name, func(t *testing.T) {
			f := f
			f.T = t
			if binding, err := unwrap(pack.Binding, raw.CKK_GENERIC_SECRET, template); err == nil {
				if err := f.takesOut(binding); err != nil {
					t.Errorf("the binding key: %v", err)
				}
			}
			wrapping, err := unwrap(pack.Wrapping[0].Blob, raw.CKK_AES, template)
			if err != nil {
				t.Logf("refused: %v", err)
				return
			}
			if err := f.takesOut(wrapping); err != nil {
				t.Errorf("the wrapping key: %v", err)
			}
			if !leaves && f.weakens(wrapping, a(raw.CKA_EXTRACTABLE, false)) {
				t.Error("the wrapping key may leave the node")
			}
			f.decryptsNothing(wrapping)
			switch nests, leak := pkcs11.Nests(backend), f.unseals(wrapping, v.sealed.Blob); {
			case nests && leak != nil:
				t.Error(leak)
			case !nests && leak == nil:
				t.Error("the limit that hsm/DESIGN.md states is gone: say so there")
			}
			for what, change := range weaker {
				if f.weakens(wrapping, change) && f.p.SetAttributeValue(f.session, wrapping, []*raw.Attribute{change}) == nil {
					t.Errorf("the wrapping key was changed to %s", what)
				}
			}
		})
	}
}

func (f thief) oaep(pack hsm.KeyPackage) []*raw.Mechanism {
	if pack.OAEPHash == "SHA-1" {
		return mechanism(raw.CKM_RSA_PKCS_OAEP, raw.NewOAEPParams(raw.CKM_SHA_1, raw.CKG_MGF1_SHA1, raw.CKZ_DATA_SPECIFIED, nil))
	}
	return mechanism(raw.CKM_RSA_PKCS_OAEP, raw.NewOAEPParams(raw.CKM_SHA256, raw.CKG_MGF1_SHA256, raw.CKZ_DATA_SPECIFIED, nil))
}

// decryptsNothing: with AES block decryption under the wrapping key, RFC 5649 is undone on the host.
func (f thief) decryptsNothing(wrapping raw.ObjectHandle) {
	f.Helper()
	if err := f.p.DecryptInit(f.session, mechanism(raw.CKM_AES_ECB, nil), wrapping); err != nil {
		return
	}
	if _, err := f.p.Decrypt(f.session, make([]byte, aes.BlockSize)); err == nil {
		f.Error("the wrapping key decrypts blocks")
	}
}

// TestOnlyTheSafePassesKeysOn has a thief with the user's PIN, and then with the officer's too.
func TestOnlyTheSafePassesKeysOn(t *testing.T) {
	safe, node := newVictim(t), newToken(t)
	pool, _ := newPool(t, node)
	transport, err := pool.CreateTransportKey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	public, err := newThief(t, safe.token).ownRSA()
	if err != nil {
		t.Fatal(err)
	}
	passesOn := func(k token, to raw.ObjectHandle, want error) {
		t.Helper()
		f := newThief(t, k)
		if to == 0 {
			to = f.trusted()
		}
		for _, label := range []string{"strongroom-wrapping", "strongroom-binding"} {
			_, err := f.p.WrapKey(f.session, f.oaep(hsm.KeyPackage{OAEPHash: "SHA-1"}), to, f.labelled(label))
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", label, err, want)
			}
		}
	}
	passesOn(safe.token, public, raw.Error(raw.CKR_KEY_NOT_WRAPPABLE))
	safe.Trust(t, transport)
	passesOn(safe.token, 0, nil)
	pack, err := safe.pool.ExportTo(t.Context(), transport, hsm.AllKeys)
	if err != nil {
		t.Fatal(err)
	}
	if err := pool.ImportFrom(t.Context(), pack); err != nil {
		t.Fatal(err)
	}
	victim{token: node, pool: pool}.Trust(t, transport)
	passesOn(node, 0, raw.Error(raw.CKR_KEY_UNEXTRACTABLE))
	if _, err := pool.ExportTo(t.Context(), transport, hsm.AllKeys); err == nil || errors.Is(err, hsm.ErrUntrusted) {
		t.Errorf("a node passed its keys on: %v", err)
	}

	f := newThief(t, node)
	f.changesNothing(safe)
	f.copiesNothing(safe)
	f.unsealsNothingReadable(safe)
}

// trusted finds the key that the security officer marked.
func (f thief) trusted() raw.ObjectHandle {
	f.Helper()
	if err := f.p.FindObjectsInit(f.session, []*raw.Attribute{a(raw.CKA_TRUSTED, true)}); err != nil {
		f.Fatal(err)
	}
	found, _, err := f.p.FindObjects(f.session, 2)
	if err := errors.Join(err, f.p.FindObjectsFinal(f.session)); err != nil || len(found) != 1 {
		f.Fatalf("%d trusted keys: %v", len(found), err)
	}
	return found[0]
}

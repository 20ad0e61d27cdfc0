package pkcs11_test

import (
	"errors"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// The manual's limits have this number. A node installs the keys of all versions, and does so several times in each rotation.
func TestEachVersionOfTheClusterKeysTakesEightObjects(t *testing.T) {
	ctx, token := t.Context(), newToken(t)
	m := token.start(t)
	check(t, m.CreateWrappingKey(ctx, 1))
	f := newThief(t, token)
	countObjects := func() int {
		check(t, f.p.FindObjectsInit(f.session, []*raw.Attribute{a(raw.CKA_TOKEN, false)}))
		objects, _, err := f.p.FindObjects(f.session, 100)
		check(t, errors.Join(err, f.p.FindObjectsFinal(f.session)))
		return len(objects)
	}
	var keys []hsm.SealedKey
	for version := uint32(1); version <= 3; version++ {
		for _, name := range []hsm.KeyName{hsm.KeyDeviceTrust, hsm.KeyAuthority, hsm.KeyCode, hsm.KeyPepper} {
			key, err := m.GenerateClusterKey(ctx, name, version)
			check(t, err)
			keys = append(keys, key)
		}
		var got int
		check(t, m.Unwatched(func() error { // a health check has objects of its own
			before := countObjects()
			for range 3 {
				check(t, m.InstallClusterKeys(ctx, keys))
			}
			got = countObjects() - before
			return nil
		}))
		if got != 8 {
			t.Errorf("version %d takes %d objects, want 8", version, got)
		}
	}
}

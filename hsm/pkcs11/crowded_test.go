//go:build e2e || race

package pkcs11_test

import (
	"fmt"
	"testing"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// startWithFault starts a pool, makes one kind of call fail, and returns the verdict of the pool's first key tests.
func startWithFault(t *testing.T, kind string, code uint) string {
	t.Helper()
	m := newToken(t).start(t)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	authority, err := m.GenerateClusterKey(t.Context(), hsm.KeyAuthority, 1)
	check(t, err)

	return fmt.Sprint(m.Unwatched(func() error {
		orderFault(t, "failing %s %#x", kind, code)
		defer orderFault(t, "")
		return m.InstallClusterKeys(t.Context(), []hsm.SealedKey{authority})
	}))
}

func TestModuleWithoutRoomForOneSeedIsNotReady(t *testing.T) {
	if !rerunWithFailures(t, "") {
		wantParts(t, startWithFault(t, "C_CreateObject", raw.CKR_DEVICE_MEMORY), "is gone", "is full")
	}
}

func TestKeysAreTestedWithoutASpareSession(t *testing.T) {
	if !rerunWithFailures(t, "three-sessions") {
		wantParts(t, startWithFault(t, "C_Sign/0x1041", raw.CKR_FUNCTION_FAILED), "the authority key fails")
	}
}

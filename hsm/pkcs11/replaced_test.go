package pkcs11_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
)

func TestTokenThatLosesAllKeysIsReportedAsCleared(t *testing.T) {
	ctx, k, changes := t.Context(), newToken(t), make(chan hsm.State, 16)
	m := hsmtest.Start(t, k.rig(), k.Open(t), hsm.PoolConfig{
		PingEvery: 10 * time.Millisecond, RecoverEvery: 10 * time.Millisecond, OnChange: func(s hsm.State) { changes <- s },
	})
	check(t, m.CreateWrappingKey(ctx, 1))
	_, err := m.CreateNodeKey(ctx, hsm.KeyIdentity)
	check(t, err)
	key, err := m.GenerateClusterKey(ctx, hsm.KeyCode, 1)
	check(t, err)
	check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{key}))
	objects, err := filepath.Glob(filepath.Join(k.dir(t), "*-*.object"))
	check(t, err)
	check(t, m.Unwatched(func() error {
		for _, path := range objects {
			check(t, os.Remove(path))
		}
		return nil
	}))
	for deadline := time.After(20 * time.Second); ; {
		select {
		case s := <-changes:
			if hsm.IsReplacedReason(s.Reason) {
				return
			}
		case <-deadline:
			t.Fatalf("the state stays %+v", m.State())
		}
	}
}

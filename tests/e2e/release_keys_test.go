//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestRotationLimitsTheWrappingKeyOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	const name = "release-1.8.0.tar.gz"
	rig.RunAt(t, recordedAt[name], func() { openRelease(t, rig.Unpack(t, "testdata/"+name)).checkRotationLimitsKey() })
}

func (o *oldCluster) checkRotationLimitsKey() {
	t, r := o.t, o.rack
	listMechanisms := func(token firmwaresim.Token, version uint32) []string {
		pin, err := os.ReadFile(token.PINFile())
		rig.Check(t, err)
		key := rig.WrappingKey{TokenDir: filepath.Join(token.Dir(), "token"), PIN: string(pin), Version: version}
		return key.ListWorkingMechanisms(t)
	}

	before, err := r.Operator.GetCluster(o.ctx)
	rig.Check(t, err)
	if t.Log(before.ModuleWarning); !strings.Contains(before.ModuleWarning, "CKM_AES_CBC") {
		t.Error("the status doesn't name the old key's other mechanisms")
	}
	old := before.WrappingKey.Active
	if got := listMechanisms(r.Chassis[0].Token, old); !slices.Contains(got, "AES-CBC") {
		t.Fatalf("the old key works only with %q, so this test proves nothing", got)
	}

	rig.Check(t, r.RotateKey(o.ctx))
	rig.Check(t, r.Ceremony(o.ctx))
	rig.Eventually(t, func(ctx context.Context) error { // a node may still have to open its keys under the new version
		return r.Approved(ctx)(r.Operator.RetireKey(ctx, fmt.Sprint(old), wire.Retirement{}))
	})
	rig.Eventually(t, func(ctx context.Context) error {
		after, err := r.Operator.GetCluster(ctx)
		if err == nil && after.ModuleWarning != "" {
			err = errors.New(after.ModuleWarning)
		}
		return err
	})

	for _, token := range []firmwaresim.Token{r.Chassis[0].Token, r.Safe} {
		if got := listMechanisms(token, old+1); !slices.Equal(got, []string{rig.RFC5649}) {
			t.Errorf("the new key in %s works with %q", token.Dir(), got)
		}
	}
	o.checkCodes()
}

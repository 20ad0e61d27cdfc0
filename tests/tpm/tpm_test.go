//go:build e2e

// Package tpm runs a cluster on three TPMs. The tests of packages e2e and faults do too, in a long run.
package tpm

import (
	"os"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) {
	if err := os.Setenv(firmwaresim.HardwareVariable, string(firmwaresim.TPM)); err != nil {
		panic(err)
	}
	os.Exit(rig.Main(m))
}

// TestThreeTPMs: operators have created the cluster with the pairing codes of three nodes. A person signs in,
// the leader dies and is replaced, and the wrapping key changes. In the end, the log has it all.
func TestThreeTPMs(t *testing.T) {
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	phone := alice.Device()
	signIn := func(when string) {
		t.Helper()
		x := alice.Begin(0, rig.NewMac)
		listed := &wire.SignIn{ID: rig.ListedID(x)} // without its secret, as another session would name it
		alice.ToldOf(func(n wire.Notice) bool { return n.Type == wire.NoticeSignInBegun && n.Data.SignIn == listed.ID })
		code := phone.Allowed(1, x)
		if v := alice.Enter(0, code, x); v.Outcome != wire.Accepted {
			t.Errorf("%s, the code: %+v", when, v)
		}
		if v := alice.Enter(1, code, listed); v.Outcome != wire.Ended {
			t.Errorf("%s, the code again: %+v", when, v)
		}
	}
	signIn("at first")

	dead, code := r.KillLeader(t), phone.Code()
	for i, want := range []string{wire.Accepted, wire.Spent} {
		if v := alice.Enter(dead+1+i, code); v.Outcome != want {
			t.Errorf("without node %d: %+v, want %s", dead, v, want)
		}
	}
	ctx := rig.Deadline(t, 2*rig.Patience)
	rig.Check(t, r.Replace(ctx, r.Chassis[dead]))
	rig.Check(t, r.Join(ctx, r.Chassis[dead]))
	r.Heal(t)
	rig.Check(t, r.AwaitVoters(ctx))

	rig.Check(t, r.RotateKey(ctx))
	rig.Check(t, r.Ceremony(ctx))
	seen, err := r.Operator.GetCluster(ctx)
	rig.Check(t, err)
	if k := seen.WrappingKey; k.Active != 2 || k.Next != 0 {
		t.Errorf("the wrapping key: %+v", k)
	}
	signIn("with the new wrapping key")

	head := r.Signed(t, 0, r.Head(t))
	log := r.Since(t, 1, 0)
	if log.Root(head.Size) != [32]byte(head.Root) {
		t.Error("a majority has signed another log")
	}
	entries := map[string]int{}
	for _, e := range log.Entries {
		entries[e.Operation+" "+e.Outcome]++
	}
	for entry, want := range map[string]int{
		"join-node done": 3, "enrol-device done": 1, "allow-sign-in done": 2, "verify-sign-in accepted": 2,
		"verify accepted": 1, "rotate-key done": 1,
	} {
		if entries[entry] != want {
			t.Errorf("the log has %d times %s, want %d", entries[entry], entry, want)
		}
	}
}

package machine

import (
	"crypto/ecdsa"
	"crypto/x509"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

func TestDrillCountsOnlyOnceAndFromAKnownSafe(t *testing.T) {
	m, _ := founded(t)
	approved, _ := m.storeFirstSafe(t)
	second, _ := newSafe(t)
	basis := must(State{m}.RestoreBasis())

	expect := func(c Command, want account.Outcome) {
		t.Helper()
		if got := m.apply(t, c); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	drill := func(safe *ecdsa.PrivateKey, number uint32, problem string) Command {
		q := &Drill{Number: number, Versions: []uint32{1}, Backup: BackupReceipt{Basis: basis}, Problem: problem}
		q.Safe, q.Signature = must(x509.MarshalPKIXPublicKey(safe.Public())), signWith(t, safe, q.Text("one"))
		return Command{Drill: q}
	}
	vouch := func(by *ecdsa.PrivateKey) Command {
		q := &SafeStatement{Safe: must(x509.MarshalPKIXPublicKey(second.Public()))}
		q.Keys = []hsm.KeyCheck{{Name: hsm.KeyWrapping, Version: 1}}
		q.Signature, q.Voucher = signWith(t, second, q.Text("one")), signWith(t, by, q.VoucherText("one"))
		return Command{ReportSafe: q}
	}

	expect(vouch(second), account.BadSignature)
	expect(drill(second, 1, ""), account.BadSignature)
	expect(vouch(approved), account.Done)
	expect(vouch(approved), account.Exists)
	expect(drill(second, 1, ""), account.Done)

	whitewashed := drill(approved, 2, "cut off")
	whitewashed.Drill.Problem = ""
	expect(whitewashed, account.BadSignature)
	whitewashed.Drill.Signature = nil
	expect(whitewashed, account.BadSignature)
	expect(drill(approved, 2, "cut off"), account.Done)
	expect(drill(second, 1, ""), account.Conflict)

	basis.Roster++
	expect(drill(approved, 3, ""), account.Done)
	if last := must(State{m}.DrillRecord()).Last; last.Problem != "cut off" {
		t.Errorf("a drill of another roster's backup has replaced the result: %+v", last)
	}
}

func TestSafeSignsTheSameTexts(t *testing.T) {
	const ofNull = "b0b2988b6bbe724bacda5e9e524736de0bc7dae41c46b4213c50e1d35d4e5f13"    // SHA-256 of f6
	const ofRoster = "dcea51c9c5a827850d03b9abbeaabc86fcfffebe721626cf8bbb249d4467cf1e"  // of a2 01 f6 02 00
	const ofNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" // of no bytes
	statement := SafeStatement{Name: "stick", Time: 5, Recipients: [][]byte{{1}, {2}}}
	drill := Drill{Number: 1, Versions: []uint32{1, 2}, Seeds: 9, SeedsTried: 7, Problem: "cut\noff"}

	for got, want := range map[string]string{
		statement.Text("one"): "strongroom safe statement v1\ncluster: one\nname: \"stick\"\ntime: 5\n" +
			"keys: SHA-256 " + ofNull + "\nroster: SHA-256 " + ofRoster + "\nepoch: 0\nlacks its approval key: false\n" +
			"recovery recipients: [01 02]\n",
		statement.VoucherText("one"): "strongroom safe voucher v1\ncluster: one\nsafe: key SHA-256 " + ofNothing +
			"\nwrapping key: version 0\n",
		drill.Text("one"): "strongroom drill v1\ncluster: one\nnumber: 1\nversions in the safe: [1 2]\n" +
			"its folder: roster 0, epoch 0\nbackup: made 1970-01-01T00:00:00Z, state sha256 " + strings.Repeat("0", 64) +
			", epoch 0, versions [], roster 0, root 0, on a node false\nseeds: 7 tried of 9\nresult: failed: \"cut\\noff\"\n",
	} {
		if got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}

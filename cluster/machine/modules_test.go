package machine

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

const (
	chipModule    = "tpm IFX SLB9670, firmware 7.85"
	swtpmModule   = "tpm IBM SW   TPM, firmware 1"
	networkModule = "pkcs11 Safenet, Inc. LunaSA, firmware 7.4"
)

func (m memory) storeMember(member Member) { m.Set([]byte(memberPrefix+member.ID), Encode(member)) }

// storeFirstSafe returns the private key, and the public one as PKIX DER.
func (m memory) storeFirstSafe(t *testing.T) (*ecdsa.PrivateKey, []byte) {
	private, public := newSafe(t)
	m.Set([]byte(clusterRecord), Encode(Cluster{ID: "one", Safe: public}))
	return private, public
}

func (m memory) approveMember(t *testing.T, c council, member Member) account.Outcome {
	t.Helper()
	p := m.propose(t, member.ID, Command{ApproveNode: &ApproveNode{Member: member, Until: dayLength}})
	m.approve(t, c, "alice", p)
	return m.approve(t, c, "bob", p)
}

func TestCheckDistinctModulesRefusesOnlyPresentOnes(t *testing.T) {
	first := Member{ID: "n1", Module: chipModule, Serial: "7"}
	for name, x := range map[string]struct {
		members []Member
		clash   bool
	}{
		"a clone":        {[]Member{first, {ID: "n2", Module: chipModule, Serial: "8"}, {ID: "n3", Module: chipModule, Serial: "7"}}, true},
		"a removed node": {[]Member{first, {ID: "n2", Module: chipModule, Serial: "7", Retired: true}}, false},
		"a cloned token": {[]Member{{ID: "n1", IdentityKey: []byte("key")}, {ID: "n2", IdentityKey: []byte("key")}}, true},
		"the same node":  {[]Member{first, first}, false},
		"two partitions": {[]Member{{ID: "n1", Module: networkModule, Serial: "7"}, {ID: "n2", Module: networkModule, Serial: "7"}}, false},
	} {
		err := CheckDistinctModules(x.members)
		if errors.As(err, new(*ModuleClash)) != x.clash || x.clash && !strings.Contains(err.Error(), "cloned virtual machine") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// expectSharedModules approves nodes with and without a module of their own. refusal is the outcome for the latter.
func expectSharedModules(t *testing.T, level uint32, refusal account.Outcome) {
	m, c := foundedAtLevel(t, level)
	_, safe := m.storeFirstSafe(t)
	m.Set([]byte(safeLabelKey(safe)), Encode(SafeLabel{Kind: KindHardware, TPMSerial: "safe"}))
	m.storeMember(Member{ID: "n1", Module: chipModule, Serial: "present", Joined: true})
	m.storeMember(Member{ID: "n2", Module: chipModule, Serial: "removed", Joined: true, Retired: true})
	for _, x := range []struct {
		member Member
		want   account.Outcome
	}{
		{Member{ID: "clone", Module: chipModule, Serial: "present"}, refusal},
		{Member{ID: "again", Module: chipModule, Serial: "removed"}, account.Done},
		{Member{ID: "twin", Module: chipModule, Serial: "removed"}, refusal}, // of the open admission above
		{Member{ID: "key", Module: networkModule, IdentityKey: safe}, refusal},
		{Member{ID: "tpm", Module: chipModule, Serial: "safe"}, refusal},
		{Member{ID: "part", Module: networkModule, Serial: "safe"}, account.Done},
	} {
		if got := m.approveMember(t, c, x.member); got != x.want {
			t.Errorf("level %d, node %s: %v, want %v", level, x.member.ID, got, x.want)
		}
	}
}

func TestANodeNeedsAModuleOfItsOwn(t *testing.T) {
	expectSharedModules(t, account.NewestLevel, account.RefusedByPolicy)
}

func TestAnOpenProposalReservesItsTPMUntilItEnds(t *testing.T) {
	m, _ := founded(t)
	p := m.propose(t, "one", Command{ApproveNode: &ApproveNode{Member: Member{ID: "n2", Module: chipModule, Serial: "7"}}})
	for now, want := range map[account.Time]bool{p.Until - 1: true, p.Until: false} {
		clash, err := State{m}.FindProposedModuleClash(Member{ID: "n3", Module: chipModule, Serial: "7"}, now)
		if err != nil || (clash != nil) != want {
			t.Errorf("at %d: %v, %v", now, clash, err)
		}
	}
}

func TestANodeOnTheSafeCountsUntilBothAreReplaced(t *testing.T) {
	m, _ := founded(t)
	_, safe := m.storeFirstSafe(t)
	expect := func(when string, want int) {
		t.Helper()
		if got, err := (State{m}).MembersOnSafe(); err != nil || len(got) != want {
			t.Errorf("%s: %+v, %v", when, got, err)
		}
	}
	expect("at first", 0)
	member := Member{ID: "n1", IdentityKey: safe, Joined: true, Retired: true}
	m.storeMember(member)
	expect("the node is removed", 1)
	m.Set([]byte(orderPrefix+versionOrderName(2)), Encode(Proposal{Act: Command{RotateKey: &RotateKey{Version: 2, Safe: []byte("new")}}}))
	m.Set([]byte(wrappingRecord), Encode(Wrapping{Active: 2, Old: []uint32{1}}))
	expect("the safe is replaced", 1)
	m.Set([]byte(wrappingRecord), Encode(Wrapping{Active: 2}))
	expect("its version is retired", 0)
	member.Retired = false
	m.storeMember(member)
	expect("the node has stayed", 1)
}

func TestOnlyThePresentSafeLabelsItself(t *testing.T) {
	m, _ := founded(t)
	safe, _ := m.storeFirstSafe(t)
	other, _ := newSafe(t)
	software := NewSafeLabel(hsm.Info{Kind: "tpm", Manufacturer: "IBM", Model: "SW   TPM", Serial: "7"})
	const text = "strongroom safe label v1\ncluster: one\nkind: \"software\"\never in software: true\ntpm serial: \"7\"\n"
	if got := software.Text("one"); got != text {
		t.Errorf("the signed text has changed:\n%s", got)
	}
	report := func(key *ecdsa.PrivateKey, label SafeLabel, want account.Outcome) {
		t.Helper()
		if got := m.apply(t, Command{LabelSafe: &LabelSafe{label, signWith(t, key, label.Text("one"))}}); got != want {
			t.Errorf("%+v: %v, want %v", label, got, want)
		}
	}
	report(other, software, account.BadSignature)
	report(safe, software, account.Done)
	report(safe, SafeLabel{Kind: KindHardware}, account.Exists)
	if got, err := (State{m}).SafeLabel(); err != nil || got != software {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAnAcknowledgementCoversOnlyItsModules(t *testing.T) {
	m, c := founded(t)
	m.storeMember(Member{ID: "n1", Module: chipModule, Joined: true})
	m.storeMember(Member{ID: "n2", Module: swtpmModule, Joined: true, Retired: true})
	mistake := Member{ID: "n3", Module: swtpmModule} // removed before it got the keys
	m.approveMember(t, c, mistake)
	mistake.Retired = true
	m.storeMember(mistake)
	acknowledge := Command{Remark: &Remark{Text: "a lab", Acknowledges: []string{"node/n2"}}}
	if _, logged := m.applyAndListDetails(t, acknowledge)["acknowledge-software"]; !logged {
		t.Error("the log has no entry")
	}
	m.storeMember(Member{ID: "n4", Module: swtpmModule, Joined: true})
	m.Set([]byte(safeLabelKey(nil)), Encode(SafeLabel{Kind: KindHardware, EverInSoftware: true}))
	const want = "[{node/n2 n2 true true} {node/n4 n4 false false} {safe/copy  true false}]"
	if got, err := (State{m}).SoftwareModules(); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v, want %s", got, err, want)
	}
}

func TestCheckRefusesLabelsThatNoNodeSends(t *testing.T) {
	for name, c := range map[string]Command{
		"a safe of no kind": {LabelSafe: &LabelSafe{}},
		"a long serial":     {LabelSafe: &LabelSafe{Label: SafeLabel{Kind: KindHardware, TPMSerial: strings.Repeat("7", maxSerial+1)}}},
		"a long name":       {Remark: &Remark{Acknowledges: []string{strings.Repeat("n", maxModuleName+1)}}},
	} {
		if (&Machine{}).Check(c.Encode(), "", 0) == nil {
			t.Errorf("%s passes", name)
		}
	}
}

// makeNodeTheSafe returns the outcome of a rotation whose new safe has the key of a member.
func makeNodeTheSafe(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	_, safe := m.storeFirstSafe(t)
	m.addMember("n1")

	rotation := &RotateKey{Version: 2, Safe: identityKeyOf("n1"), Was: safe, Nodes: must(State{m}.KeyHolders())}
	return m.carryOut(t, c, "rotate", Command{RotateKey: rotation}).String()
}

func TestRotationMakesNoNodeTheSafe(t *testing.T) {
	if got := makeNodeTheSafe(t, account.NewestLevel); got != account.RefusedByPolicy.String() {
		t.Error(got)
	}
}

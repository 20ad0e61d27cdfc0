package machine

import (
	"crypto/sha256"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

var softwareLabels = &ModuleLabels{Kind: KindSoftware, Proof: ProofReported}

// applyAndListDetails returns the details of a command's entries by their operations.
func (m memory) applyAndListDetails(t *testing.T, c Command) map[string]string {
	t.Helper()
	applied, err := (&Machine{}).Apply(m, c.Encode())
	if err != nil {
		t.Fatal(err)
	}
	applied.Finish(0)
	details := map[string]string{}
	for _, e := range applied.Entries {
		details[e.Operation] += e.Detail
	}
	return details
}

func TestLabelsAreSignedLoggedAndStored(t *testing.T) {
	m, c := founded(t)
	member, transport := Member{ID: "n2"}, []byte("transport")
	p := m.propose(t, "one", Command{ApproveNode: &ApproveNode{Member: member, Transport: transport, Until: dayLength, Labels: softwareLabels}})
	if !strings.Contains(p.Text, "\nmodule kind: software") || !strings.Contains(p.Text, "\nmodule proof: reported by the node") {
		t.Errorf("the text is\n%s", p.Text)
	}
	m.approve(t, c, "alice", p)
	approved := m.applyAndListDetails(t, Command{Decide: &Decide{
		ID: p.ID, Operator: "bob", Approve: true, Signature: c.sign(t, "bob", ActNamespace, p.Text),
	}})
	m.storeDelivery("n2", transport)
	admitted := m.applyAndListDetails(t, Command{Admit: &Admit{Token: JoinHash(member, transport), Member: member, Transport: transport}})
	for _, detail := range []string{approved["approve-node"], admitted["admit-node"]} {
		if detail, _, _ = strings.Cut(detail, ", proposal "); !strings.HasSuffix(detail, ", module kind software, module proof reported") {
			t.Errorf("the log says %q", detail)
		}
	}
	if got, _, err := readRecord[Member](m, memberPrefix+"n2"); err != nil || got.Labels == nil || *got.Labels != *softwareLabels {
		t.Errorf("the member is %+v, %v", got, err)
	}
}

func (m memory) storeDelivery(node string, transport []byte) {
	m.Set([]byte(deliveryPrefix+node), Encode(Deliver{Node: node, Recipient: sha256.Sum256(transport), Keys: []byte("keys"), Version: 1}))
}

func TestLabelsAreRefusedIfTheTextWouldHideThem(t *testing.T) {
	for _, x := range []struct {
		name string
		act  ApproveNode
	}{
		{"an unknown kind", ApproveNode{Labels: &ModuleLabels{Kind: "quantum", Proof: ProofReported}}},
		{"no proof", ApproveNode{Labels: &ModuleLabels{Kind: KindHardware}}},
		{"inside the member", ApproveNode{Member: Member{Labels: softwareLabels}}},
	} {
		m, _ := founded(t)
		propose := &Propose{ID: idOf("one"), Until: dayLength, By: "alice", Act: Command{ApproveNode: &x.act}}
		if got := m.apply(t, Command{Propose: propose}); got != account.RefusedByPolicy {
			t.Errorf("%s: %v", x.name, got)
		}
	}
}

// TestLabelsReadTheSameForEver: nodes and safes of later releases must write the same text, and read the same bytes.
func TestLabelsReadTheSameForEver(t *testing.T) {
	for _, x := range []struct {
		labels        ModuleLabels
		encoded, text string
	}{
		{
			ModuleLabels{KindHardware, ProofCertificate},
			"\xa2\x01\x68hardware\x02\x6bcertificate",
			"module kind: hardware\nmodule proof: maker's certificate in the boot proof: the cluster has not verified it",
		},
		{
			ModuleLabels{KindSoftware, ProofReported},
			"\xa2\x01\x68software\x02\x68reported",
			"module kind: software or virtual: whoever controls its host can copy all seeds\n" +
				"module proof: reported by the node: the keys may have been made in software",
		},
	} {
		lines := (&ApproveNode{Labels: &x.labels}).nodeLines()
		if text := strings.Join(lines[6:], "\n"); text != x.text || string(Encode(x.labels)) != x.encoded {
			t.Errorf("%+v is encoded as %q, and reads\n%s", x.labels, Encode(x.labels), text)
		}
	}
}

func TestSoftwareIsRecognisedByMakerAndModel(t *testing.T) {
	for want, modules := range map[ModuleKind][][3]string{
		KindSoftware: {
			{"tpm", "IBM", "SW   TPM"},
			{"tpm", "IBM", "SW\x00\x00 TPM"},
			{"tpm", "MSFT", "xCG fTPM"},
			{"tpm", "MSFT", "IoT Software TPM"},
			{"tpm", "VMW", "VMware TPM2"},
			{"tpm", "GOOG", "vTPM"},
			{"tpm", "AMZN", "NitroTPMv1.0"},
			{"pkcs11", "SoftHSM project", "SoftHSM v2"},
			{"pkcs11", "wolfpkcs11", "wolfpkcs11"},
			{"pkcs11", "Kryoptic Project", "v1"},
			{"pkcs11", "Mozilla Foundation", "NSS 3"},
			{"pkcs11", "IBM", "Soft"},
		},
		KindHardware: {
			{"tpm", "IFX", "SLB9670"},
			{"tpm", "MSFT", "Pluton.TPM.A"},
			{"tpm", "CROS", "xCG fTPM"},
			{"tpm", "QCOM", "xCG fTPM"},
			{"pkcs11", "IBM", "EP11"},
			{"pkcs11", "Safenet, Inc.", "LunaSA 7.4.0"},
		},
	} {
		for _, m := range modules {
			info := hsm.Info{Kind: m[0], Manufacturer: m[1], Model: m[2]}
			shown := Member{Module: DescribeModule(info)}.ShownLabels()
			if got := KindOfModule(info); got != want || shown != (ModuleLabels{want, ProofReported}) {
				t.Errorf("%q is %s, and a member without labels has %+v; want %s", m, got, shown, want)
			}
		}
	}
}

func TestASafeInSoftwareIsNeverForgotten(t *testing.T) {
	m, _ := founded(t)
	present, err := State{m}.Safe()
	if err != nil {
		t.Fatal(err)
	}
	steps := []struct {
		safe []byte
		kind ModuleKind
		want SafeLabel
	}{
		{present, KindHardware, SafeLabel{Kind: KindHardware}},
		{[]byte("another"), KindSoftware, SafeLabel{Kind: KindHardware, EverInSoftware: true}},
		{present, KindSoftware, SafeLabel{Kind: KindSoftware, EverInSoftware: true}},
		{present, KindHardware, SafeLabel{Kind: KindSoftware, EverInSoftware: true}},
	}
	for i, x := range steps {
		_, write, err := labelSafe(m, x.safe, SafeLabel{Kind: x.kind})
		if err != nil {
			t.Fatal(err)
		}
		write()
		if got, err := (State{m}).SafeLabel(); err != nil || got != x.want {
			t.Errorf("step %d: %+v, %v; want %+v", i, got, err, x.want)
		}
	}
}

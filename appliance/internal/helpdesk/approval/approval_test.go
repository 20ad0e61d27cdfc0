package approval

import (
	"encoding/base64"
	"errors"
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/sshpasskey"
)

func TestVoteBecomesASignatureThatNodesAccept(t *testing.T) {
	const origin = "https://desk.example.com"
	k := passkeytest.New(passkeytest.ES256, "olga")
	key := sshpasskey.Key{RPID: "example.com", Point: slices.Concat([]byte{4}, k.COSE[-2].([]byte), k.COSE[-3].([]byte))}
	listed := wire.OfficerPasskey{Descriptor: wire.PasskeyDescriptor{ID: base64.RawURLEncoding.EncodeToString(k.ID)}, SSHKey: key.String()}
	proposal := &wire.Proposal{Text: "yes", RejectionText: "no"}
	for approve, want := range map[bool]sshpasskey.Expected{
		true:  {Namespace: machine.ActNamespace, Text: proposal.Text, Origins: []string{origin}},
		false: {Namespace: machine.RejectNamespace, Text: proposal.RejectionText, Origins: []string{origin}},
	} {
		vote := Vote{Proposal: proposal, Officer: wire.Officer{Passkeys: []wire.OfficerPasskey{listed}}, Approve: approve}
		options, err := vote.Options()
		if err != nil {
			t.Fatal(err)
		}
		challenge, _ := base64.RawURLEncoding.DecodeString(options.Challenge)
		ballot, err := vote.Ballot(k.Get(options.RPID, origin, challenge).JSON())
		if err != nil || ballot.Approve != approve {
			t.Fatalf("the ballot is %+v, %v", ballot, err)
		}
		signature, err := sshpasskey.ParseArmored(ballot.Signature)
		if err != nil || signature.Verify(want) != nil {
			t.Errorf("with approve %v, the signature is refused: %v", approve, err)
		}
		other := passkeytest.New(passkeytest.ES256, "eve").Get(options.RPID, origin, challenge)
		if _, err := vote.Ballot(other.JSON()); !errors.Is(err, ErrOtherPasskey) {
			t.Errorf("another passkey gets %v", err)
		}
	}
	if _, err := (Vote{Proposal: proposal}).Options(); !errors.Is(err, ErrNoPasskey) {
		t.Errorf("an officer without a passkey gets %v", err)
	}
}

package helpdesk

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/sshpasskey"
)

func TestOfficerWhoHasRejectedIsOfferedNoApproval(t *testing.T) {
	const desk = "https://desk.acme.example"
	cose := passkeytest.New(passkeytest.ES256, "olga").COSE
	key := sshpasskey.Key{RPID: "acme.example", Point: slices.Concat([]byte{4}, cose[-2].([]byte), cose[-3].([]byte))}
	olga := wire.Officer{Name: "olga", Account: "olga", Passkeys: []wire.OfficerPasskey{{SSHKey: key.String()}}}
	policy := tenantPolicy{
		Passkeys: wire.PasskeyPolicy{OfficerOrigins: []string{desk}},
		Officers: &wire.Officers{List: []wire.Officer{olga}},
	}

	for rejectedBy, canApprove := range map[string]bool{"otto": true, "olga": false} {
		got := policy.prepareBallots(&wire.Proposal{State: stateOpen, RejectedBy: []string{rejectedBy}}, "olga", desk)
		if (got.Approve != nil) != canApprove || (got.Obstacle == "") != canApprove {
			t.Errorf("after the rejection by %s, olga gets %+v", rejectedBy, got)
		}
	}
}

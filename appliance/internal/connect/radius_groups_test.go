package connect

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/appliance/internal/connect/radius"
)

func TestMembershipsKeepTheNameAndKnowTheContainers(t *testing.T) {
	got := membershipsOfGroups([]string{`CN=Büro, OU=VPN, DC=Acme`, `cn=Admins\,ou=vpn,dc=acme`})
	want := []radius.Membership{
		{Name: "Büro", Containers: []string{"ou=vpn,dc=acme", "dc=acme"}},
		{Name: "Admins,ou=vpn", Containers: []string{"dc=acme"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

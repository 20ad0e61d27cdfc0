package journeys

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/tests/rig"
)

// BenchmarkDeskPages has as many people in slapd as accounts. Each time includes the check of the session.
func BenchmarkDeskPages(b *testing.B) {
	for _, size := range []int{1_000, 100_000} {
		b.Run(fmt.Sprintf("accounts=%d", size), func(b *testing.B) { measureDeskPages(b, size) })
	}
}

func measureDeskPages(b *testing.B, size int) {
	people := []string{"hal"} // the first one is in rig.Admins
	for i := range size {
		people = append(people, fmt.Sprintf("person-%06d", i))
	}
	s := site.Start(b, site.Config{People: people})
	d := s.StartDesk(fmt.Sprintf("staff_group = %q\n%s", rig.Admins, s.LDAPTable()))
	d.EnrolStaff("hal")
	caller := people[size/2]
	s.EnrolApp(s.Invite(caller))
	createAccounts(s, people[1:])
	hal := d.SignIn("hal")

	for _, c := range []struct{ name, path, page string }{
		{"search-20-of-all", "/search?q=Example", "search"},
		{"search-10", "/search?q=" + caller[:len(caller)-1], "search"},
		{"search-none", "/search?q=nobody+here", "search"},
		{"search-and-person", "/search?q=" + caller, "person"},
		{"person", "/person?login=" + caller, "person"},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				if got := hal.Get(c.path); got.Name() != c.page {
					b.Fatal(got)
				}
			}
		})
	}
}

// createAccounts goes past the API, and leaves accounts that exist as they are.
func createAccounts(s *site.Site, names []string) {
	s.T.Helper()
	var group errgroup.Group
	group.SetLimit(256)
	for _, name := range names {
		group.Go(func() error {
			command, err := s.Node.Command(node.Caller{Tenant: site.Tenant}, "", name)
			if err == nil {
				command.Create = &account.Create{}
				_, _, err = s.Node.Propose(s.T.Context(), command)
			}
			return err
		})
	}
	rig.Check(s.T, group.Wait())
}

package tests

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/tests/rig"
)

// synchroniser makes single runs of `strongroom connect directory`, by the node's clock.
type synchroniser struct {
	*dirsync.Synchroniser
	site *site
}

// newSynchroniser takes the settings of its file, with the table [ldap].
func (s *site) newSynchroniser(settings string) synchroniser {
	s.t.Helper()
	credentials := s.node.issueCredentials("tenant/" + tenant + "/enroller/directory")
	path := rig.Write(s.t, filepath.Join(s.t.TempDir(), "directory.toml"), fmt.Sprintf(
		"nodes = [%q]\ncredentials = %q\nurl = %q\ncompany = \"ACME\"\nhelp = \"the help desk\"\n%s\n", s.node.address, credentials, s.portalURL, settings))
	opened, closeAll, err := connect.OpenSynchroniser(path, hclog.NewNullLogger())
	rig.Check(s.t, err)
	s.t.Cleanup(closeAll)
	opened.Now = s.clock.now
	return synchroniser{opened, s}
}

// run ends the test if the run fails.
func (y synchroniser) run() *dirsync.Report {
	y.site.t.Helper()
	report, err := y.Run(y.site.t.Context(), dirsync.Options{})
	rig.Check(y.site.t, err)
	return report
}

// passesWithoutDirectory reports whether a code opens a connector that knows only the account's name.
func (s *site) passesWithoutDirectory(name string, a *app) bool {
	s.t.Helper()
	reply := s.beginPlugin(name)
	return reply.isChallenge() && reply.enterCode(a.nextCode()).isAccept()
}

// passesVPN reports whether the right password and a code open the VPN.
func (s *site) passesVPN(name string, a *app) bool {
	s.t.Helper()
	reply := s.beginVPN(name)
	return reply.isChallenge() && reply.enterCode(a.nextCode()).isAccept()
}

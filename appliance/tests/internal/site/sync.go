package site

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/tests/rig"
)

// Synchroniser makes single runs of `strongroom connect directory`, by the node's clock.
type Synchroniser struct {
	*dirsync.Synchroniser
	site *Site
}

// NewSynchroniser takes the settings of its file, with the table [ldap].
func (s *Site) NewSynchroniser(settings string) Synchroniser {
	s.T.Helper()
	credentials := s.Node.IssueCredentials("tenant/" + Tenant + "/enroller/directory")
	path := rig.Write(s.T, filepath.Join(s.T.TempDir(), "directory.toml"), fmt.Sprintf(
		"nodes = [%q]\ncredentials = %q\nurl = %q\ncompany = \"ACME\"\nhelp = \"the help desk\"\n%s\n",
		s.Node.Address, credentials, s.PortalURL, settings))
	opened, closeAll, err := connect.OpenSynchroniser(path, hclog.NewNullLogger())
	rig.Check(s.T, err)
	s.T.Cleanup(closeAll)
	opened.Now = s.Clock.Now
	return Synchroniser{opened, s}
}

// RunOnce ends the test if the run fails.
func (y Synchroniser) RunOnce() *dirsync.Report {
	y.site.T.Helper()
	report, err := y.Run(y.site.T.Context(), dirsync.Options{})
	rig.Check(y.site.T, err)
	return report
}

// PassesWithoutDirectory reports whether a code opens a connector that knows only the account's name.
func (s *Site) PassesWithoutDirectory(name string, a *App) bool {
	s.T.Helper()
	reply := s.BeginPlugin(name)
	return reply.IsChallenge() && reply.EnterCode(a.NextCode()).IsAccept()
}

// PassesVPN reports whether the right password and a code open the VPN.
func (s *Site) PassesVPN(name string, a *App) bool {
	s.T.Helper()
	reply := s.BeginVPN(name)
	return reply.IsChallenge() && reply.EnterCode(a.NextCode()).IsAccept()
}

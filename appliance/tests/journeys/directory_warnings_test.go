package journeys

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestConnectorWarnsOfADamagedGroupsFile(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	credentials := s.Node.IssueCredentials("tenant/" + site.Tenant + "/enroller/directory")
	settings := fmt.Sprintf("nodes = [%q]\ncredentials = %q\ngroup = %q\n%s",
		s.Node.Address, credentials, s.Directory.AddGroup("Staff", "ann"), s.LDAPTable())
	path := rig.Write(t, filepath.Join(t.TempDir(), "directory.toml"), settings)

	warnings := []string{directory.GroupsFile}
	expectWarnings := func(want bool) {
		t.Helper()
		var log strings.Builder
		logger := hclog.New(&hclog.LoggerOptions{Output: &log})
		_, err := connect.Directory.Try(t.Context(), connect.Trial{Config: path}, logger)
		rig.Check(t, err)
		for _, warning := range warnings {
			if strings.Contains(log.String(), warning) != want {
				t.Errorf("the check says %q: %t\n%s", warning, !want, &log)
			}
		}
	}
	expectWarnings(false)

	rig.Write(t, filepath.Join(string(credentials), directory.GroupsFile), "{damaged")
	expectWarnings(true)

	// The service logs it, although it replaces the file first.
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	rig.Check(t, err)
	defer log.Close()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- connect.Directory.Run(ctx, path, hclog.New(&hclog.LoggerOptions{Output: log})) }()
	defer func() {
		stop()
		rig.Check(t, <-done)
	}()

	rig.Eventually(t, func(context.Context) error {
		written, err := os.ReadFile(log.Name())
		for _, warning := range warnings {
			if !strings.Contains(string(written), warning) {
				return fmt.Errorf("the log lacks %q:\n%s", warning, written)
			}
		}
		return err
	})
}

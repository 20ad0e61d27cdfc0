package journeys

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestPortalCheckRefusesAModuleBelowItsFeatureLevel(t *testing.T) {
	t.Parallel()
	module := rig.NewPortalModule(t, firmwaresim.TPM)
	_, err := connect.MakePortalKey(connect.PortalKeyRequest{Config: module.Config})
	rig.Check(t, err)
	s := site.Start(t, site.Config{KeyTables: module.Table, Level: account.LevelSessions - 1})
	_, err = s.Frontend.PutAccount(t.Context(), "ann", wire.NewAccount{})
	rig.Check(t, err)
	checkPortal := func(ctx context.Context) error {
		_, err := connect.Portal.Try(ctx,
			connect.Trial{Config: filepath.Join(s.ConnectorDirs["portal"], "config.toml")}, hclog.NewNullLogger())
		return err
	}
	rig.Eventually(t, func(ctx context.Context) error { // it passes if the node is too slow to tell
		if err := checkPortal(ctx); err == nil || !strings.Contains(err.Error(), "needs feature level 6") {
			return fmt.Errorf("check gives %v", err)
		}
		return nil
	})
	s.Node.RaiseLevel()
	rig.Eventually(t, checkPortal)
}

// Package journeys tests what users, the help desk and attackers can do at the portal and the connectors, over HTTP and
// RADIUS.
package journeys

import (
	"os"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestMain(m *testing.M) { os.Exit(site.Main(m)) }

//go:build e2e && !race

// Package browser walks through the portal, its app and the help desk in Chromium.
package browser

import (
	"os"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestMain(m *testing.M) { os.Exit(site.Main(m)) }

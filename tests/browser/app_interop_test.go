//go:build e2e && interop

package browser

import (
	"testing"

	"strongroom.internal/tests/rig"
)

// axe judges each screen of the app, on a small phone, dark and light.
func TestInteropAxeOnTheApp(t *testing.T) {
	axe := rig.Shell(t, t.TempDir(), "npm install --silent --prefix . axe-core@4 && cat node_modules/axe-core/axe.min.js")
	judge := func(b tab, screen string) {
		shootApp(b, screen)
		var isLoaded bool
		if b.eval(`"axe" in window`, &isLoaded); !isLoaded {
			b.eval(axe, nil)
		}
		b.forEachColourScheme(func(scheme string) {
			var result struct {
				Passes     []struct{}
				Violations []struct {
					ID    string
					Nodes []struct{ HTML string }
				}
			}
			b.await(rig.RunAxe, &result)
			if b.t.Logf("%s, %s: %d rules pass, %d violations", screen, scheme, len(result.Passes), len(result.Violations)); len(result.Violations) > 0 {
				b.t.Errorf("%+v", result.Violations)
			}
			var tooWide []string
			if b.eval(wide, &tooWide); len(tooWide) > 0 {
				b.t.Errorf("%s is too wide: %s", screen, tooWide)
			}
		})
	}
	for name, walk := range map[string]func(*testing.T, *appPortal){"story": walkApp, "lock": walkAppLock, "notifications": walkAppNotifications} {
		t.Run(name, func(t *testing.T) {
			r := power(t)
			p := r.startAppPortal(t, r.Rack, "")
			p.onScreen = judge
			walk(t, p)
		})
	}
}

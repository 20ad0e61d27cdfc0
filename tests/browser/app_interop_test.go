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
		if !b.eval[bool](`"axe" in window`) {
			b.exec(axe)
		}
		b.forEachColourScheme(func(scheme string) {
			result := b.await[axeResult](rig.RunAxe)
			if b.t.Logf("%s, %s: %d rules pass, %d violations", screen, scheme, len(result.Passes), len(result.Violations)); len(result.Violations) > 0 {
				b.t.Errorf("%+v", result.Violations)
			}
			if tooWide := b.eval[[]string](wide); len(tooWide) > 0 {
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

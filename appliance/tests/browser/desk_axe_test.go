//go:build e2e && interop && !race

package browser

import "testing"

func TestInteropAxeOnHelpDesk(t *testing.T) { walkDesk(startChromiumWithAxe(t)) }

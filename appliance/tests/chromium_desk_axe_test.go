//go:build e2e && interop && !race

package tests

import "testing"

func TestInteropAxeOnHelpDesk(t *testing.T) { walkDesk(startChromiumWithAxe(t)) }

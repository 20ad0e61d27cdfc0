package safe

import (
	"fmt"
	"strings"

	"strongroom.internal/cluster/machine"
)

// CheckHasNoLeaks refuses a module for a new cluster if its description names a leak. The owner is, for example,
// "node n1". An existing cluster can't choose: it may have to join or restore on the only product that it has.
func CheckHasNoLeaks(owner, description string) error {
	leaks := machine.LeaksOfModule(description)
	if len(leaks) == 0 {
		return nil
	}

	return fmt.Errorf("no cluster was created, because the module of %s lets keys out to whoever has its PIN: %q. "+
		"`strongroom module check` on that machine says what to switch off. "+
		`See "A module or a key that leaks" in hsm.md`, owner, strings.Join(leaks, ", "))
}

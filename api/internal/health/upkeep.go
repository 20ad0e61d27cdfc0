package health

import (
	"strings"

	"strongroom.internal/api/wire"
)

// findUpkeepFailures returns one trouble for all background tasks of the node that keep failing.
func findUpkeepFailures(f *facts) []wire.Trouble {
	var texts []string
	for _, failure := range f.upkeep {
		texts = append(texts, failure.Task+" keeps failing: "+failure.Reason)
	}
	return f.warnOfNodeIf(len(texts) > 0, wire.Trouble{
		Text: strings.Join(texts, "; "),
		Fix:  "The node keeps trying, so it needs no restart once the cause is removed.",
	})
}

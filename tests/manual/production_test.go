//go:build e2e

package manual

import "strongroom.internal/tests/codeblock"

// failChecklist expects the rack, which is no place for real accounts, to fail the strict check, and only that.
func failChecklist(r *reader) {
	r.run("strongroom cluster status", "modules.weakest software")

	strict := codeblock.Commands(r.t, "block:production-strict")[0]
	said := r.run(strict+" || echo exit code $?", "exit code 6")
	codeblock.CheckOutput(r.t, "block:production-strict-output", said)
}

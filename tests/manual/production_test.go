//go:build e2e

package manual

import "strongroom.internal/tests/codeblock"

// failChecklist expects the rack, which is no place for real accounts, to fail the strict check, and only that.
func failChecklist(r *reader) {
	// A copied rack has new ports, which its node has to announce first.
	r.run("timeout 60 sh -c 'until strongroom cluster status; do sleep 0.1; done'", "modules.weakest software")

	strict := codeblock.Commands(r.t, "block:production-strict")[0]
	said := r.run(strict+" || echo exit code $?", "exit code 6")
	codeblock.CheckOutput(r.t, "block:production-strict-output", said)
}

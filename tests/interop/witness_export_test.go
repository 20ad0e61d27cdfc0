//go:build interop

package interop

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestExportSatisfiesAPolicyThatDemandsAllNodesAndTheWitness(t *testing.T) {
	r := &judges{Rack: rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})}
	vkey, address := r.startWitnessOf(t, r.signed(t))
	target, err := url.Parse(address)
	rig.Check(t, err)

	// While the log is busy, it gets a newer checkpoint before each answer of the witness.
	var isBusy atomic.Bool
	network := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if isBusy.Load() {
			if remark, err := r.Operator.WriteLogRemark(q.Context(), wire.LogRemark{Text: "busy"}); err == nil {
				_, _ = r.Operator.GetLogProof(q.Context(), wire.LogProofQuery{Entry: &remark.Entry})
			}
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, q)
	}))
	t.Cleanup(network.Close)
	witnesses := wire.LogWitnesses{Witnesses: []wire.LogWitness{{Key: vkey, URL: network.URL}}}
	rig.Check(t, r.Approved(t.Context())(r.Operator.PutLogWitnesses(t.Context(), witnesses)))

	key, err := r.IssueClient(rig.Deadline(t, rig.Patience), firmwaresim.Auditor, "", "desk")
	rig.Check(t, err)
	dir, client := t.TempDir(), " --client-config "+r.ClientConfig(t, key, "")
	expect := func(args string, parts ...string) {
		t.Helper()
		out := rig.Shell(t, dir, fmt.Sprintf("%q audit 2>&1 %s && echo exit 0 || echo exit $?", rig.Binary(t), args))
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("audit %s doesn't say %q:\n%s", args, part, out)
			}
		}
	}
	expect("policy >strict"+client, "exit 0")
	rig.Shell(t, dir, `sed -i -e 's/^group nodes 2/group nodes all/' `+
		`-e 's/^quorum nodes/group both all nodes external-1\nquorum both/' strict`)

	for _, load := range []string{"idle", "busy"} {
		isBusy.Store(load == "busy")
		expect("export --policy strict --out checked-"+load+client, "exit 0")
		expect("export --out "+load+client, "exit 0")
		expect("verify --policy strict "+load, "external-1", "exit 0")
	}

	network.Close()
	expect("export --out alone"+client, network.URL, "didn't sign the checkpoint in time", "exit 0")
	expect("verify --policy strict alone", "not a quorum", "exit 4")
}

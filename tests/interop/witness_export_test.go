//go:build interop

package interop

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/postgres"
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

	x := r.Tenant(t)
	x.Person().Import()
	key := r.admitAuditorWithNames(t, x.Name)
	dir, auditor := t.TempDir(), " --client-config "+r.ClientConfig(t, key, "")
	expect := func(args string, parts ...string) {
		t.Helper()
		out := rig.Shell(t, dir, fmt.Sprintf("%q audit 2>&1 %s && echo exit 0 || echo exit $?", rig.Binary(t), args))
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("audit %s doesn't say %q:\n%s", args, part, out)
			}
		}
	}
	expect("policy >strict"+auditor, "exit 0")
	rig.Shell(t, dir, `sed -i -e 's/^group nodes 2/group nodes all/' `+
		`-e 's/^quorum nodes/group both all nodes external-1\nquorum both/' strict`)

	expect("keeper-key keeper.key", "exit 0")
	rig.Check(t, os.Mkdir(dir+"/kept", 0o700))
	var server postgres.Server
	t.Cleanup(func() { rig.Check(t, server.Stop()) })
	archive := fmt.Sprintf(" --policy strict --db %q", server.Database(t))

	for _, load := range []string{"idle", "busy"} {
		isBusy.Store(load == "busy")
		expect("export --policy strict --out checked-"+load+auditor, "exit 0")
		expect("export --out "+load+" --names "+load+".names"+auditor, "exit 0")
		expect("verify --policy strict "+load, "external-1", "exit 0")
		expect(fmt.Sprintf("report %[1]s --policy strict --names %[1]s.names --out %[1]s.html", load), "exit 0")
		expect("archive"+archive+auditor, "exit 0")
		expect("archive check"+archive, "exit 0")

		// A keeper makes and verifies its copy before it finds that nothing is to be deleted.
		expect("keep --policy strict --key keeper.key --names --dir kept"+auditor, "haven't approved this keeper's key")
		expect("report kept --policy strict --names kept --out kept-"+load+".html", "exit 0")
	}

	network.Close()
	expect("export --out alone"+auditor, network.URL, "didn't sign the checkpoint in time", "exit 0")
	expect("verify --policy strict alone", "not a quorum", "exit 4")
}

func (r *judges) admitAuditorWithNames(t *testing.T, tenant string) firmwaresim.Credentials {
	folder := client.Folder(t.TempDir())
	key, err := folder.NewKey()
	rig.Check(t, err)
	request := wire.ClientRequest{Role: firmwaresim.Auditor, Name: "desk", PublicKey: key, NamesOf: []string{tenant}}
	rig.Check(t, r.Approved(t.Context())(r.Operator.AdmitClient(t.Context(), request)))

	cluster, err := r.Cluster(t.Context(), r.Chassis[0])
	rig.Check(t, err)
	authority, err := os.ReadFile(r.Rack.Rack.Operator().AuthorityFile())
	rig.Check(t, err)
	rig.Check(t, folder.Finish("spiffe://"+cluster.TrustDomain+"/auditor/desk", authority))
	return firmwaresim.Credentials{Dir: string(folder)}
}

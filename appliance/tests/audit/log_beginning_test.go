//go:build e2e || race

package audit

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node"
	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

// logReader runs an operator's commands that read a node's log.
type logReader struct {
	*testing.T
	words map[string]string // what words of a command stand for
	dir   string
}

// expect runs a command, and matches its output and exit code with a pattern. A word with a dot is a file.
func (r logReader) expect(command, pattern string) string {
	r.Helper()
	args := strings.Fields(strings.ReplaceAll(command, "ONLINE", "--nodes NODE --credentials KEY --timeout PATIENCE"))
	for i, word := range args {
		if meaning, isKnown := r.words[word]; isKnown {
			args[i] = meaning
		} else if strings.Contains(word, ".") {
			args[i] = filepath.Join(r.dir, word)
		}
	}

	var out strings.Builder
	program := cli.Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out}
	code := program.Run(r.Context(), args)
	result := fmt.Sprintf("%sexit %d", &out, code)
	if r.Logf("%s\n%s", command, result); !regexp.MustCompile("(?s)" + pattern).MatchString(result) {
		r.Fatalf("that doesn't match %s", pattern)
	}
	return out.String()
}

func TestReadersOfTheLogGoOnAfterADeletion(t *testing.T) {
	t.Parallel()
	var databases postgres.Server
	t.Cleanup(func() { rig.Check(t, databases.Stop()) })
	ctx, c := t.Context(), &site.Clock{}
	n := site.StartNode(t, c)
	operator := n.NewClient("operator/olga")
	r := logReader{T: t, dir: t.TempDir(), words: map[string]string{
		"NODE": n.Address, "KEY": string(n.IssueCredentials("operator/olga")), "PATIENCE": rig.Patience.String(),
		"EARLY": databases.Database(t), "LATE": databases.Database(t),
	}}

	rig.Write(t, filepath.Join(r.dir, "log.policy"), r.expect("audit policy ONLINE", "exit 0"))
	r.expect("audit export ONLINE --out first.tar", "exit 0")
	for range 300 {
		_, err := operator.WriteLogRemark(ctx, wire.LogRemark{Text: "filler"})
		rig.Check(t, err)
	}
	r.expect("audit export ONLINE --from 3 --out second.tar", "exit 0")
	r.expect("audit archive ONLINE --db EARLY --policy log.policy --record vault", "exit 0")

	log, err := operator.GetLog(ctx)
	rig.Check(t, err)
	tree := log.Trees[0].Name
	_, err = operator.PutLogRetention(ctx, wire.LogRetention{KeepDays: 1})
	rig.Check(t, err)
	c.Advance(25 * time.Hour)
	_, err = operator.PruneLog(ctx, wire.LogPruning{Tree: tree, Position: 256})
	rig.Check(t, err)
	rig.Eventually(t, func(context.Context) error {
		if _, err := n.LogEntry(tree, 0); !errors.Is(err, node.ErrPruned) {
			return errors.New("entry 0 is still there")
		}
		return nil
	})

	r.expect("log entries ONLINE --operation import-seed", "the log begins at entry 256 of 2.*0 found.*exit 0")
	r.expect("log entries ONLINE --from 0 --order oldest", "from entry 256 on.*exit 1")
	r.expect("log follow ONLINE --from 0", "from entry 256 on.*exit 1")

	r.expect("audit export ONLINE --from 2020-01-01 --out none.tar", "use --from 256.*exit 1")
	r.expect("audit export ONLINE --since first.tar --out rest.tar", "can't prove that the log continues.*begins at entry 256.*exit 0")
	r.expect("audit verify rest.tar --policy log.policy --since first.tar", "entries before 256 are deleted.*exit 4")
	r.expect("audit verify rest.tar --policy log.policy --output json", `"complete": false.*"kind": "deleted".*exit 3`)
	r.expect("audit report rest.tar --policy log.policy --out rest.html", "have deleted.*exit 3")
	r.expect("audit report rest.tar first.tar second.tar --policy log.policy --since first.tar --to 310 --out all.html", "exit 0")

	r.expect("audit archive ONLINE --db EARLY --policy log.policy", "exit 0")
	r.expect("audit archive check --db EARLY --policy log.policy --to 310 --output json", `"complete": true.*exit 0`)
	r.expect("audit export --db EARLY --policy log.policy --since first.tar --out archived.tar", "exit 0")
	r.expect("audit verify archived.tar --policy log.policy --since first.tar --to 310", "all of it is here.*exit 0")

	r.expect("audit archive ONLINE --db LATE --policy log.policy --record vault", "begins at entry 256.*exit 0")
	r.expect("audit archive check --db LATE --policy log.policy", `incomplete. .*\(entry 256\).*have deleted.*exit 3`)
	r.expect("audit archive check --db LATE --policy log.policy --from 256 --to 310 --output json", `"complete": true.*exit 0`)

	expectWitnessBehindDeletion(t, n)
}

// expectWitnessBehindDeletion adds a witness that has seen only the first entries of the log.
func expectWitnessBehindDeletion(t *testing.T, n *site.ServedNode) {
	trees, err := n.LogTrees(t.Context())
	rig.Check(t, err)
	if len(trees) > 1 { // a new year has begun, and witnesses start afresh with its tree
		return
	}

	witness := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "5", http.StatusConflict)
	}))
	t.Cleanup(witness.Close)
	key, err := audit.CosignerVerifierKey("witness.example", ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	rig.Check(t, err)
	witnesses := wire.LogWitnesses{Witnesses: []wire.LogWitness{{Key: key, URL: witness.URL}}}
	_, err = n.NewClient("operator/olga").PutLogWitnesses(t.Context(), witnesses)
	rig.Check(t, err)

	rig.Eventually(t, func(context.Context) error {
		if troubles := fmt.Sprint(n.WitnessTroubles()); !strings.Contains(troubles, "are deleted. Ask its owner") {
			return errors.New(troubles)
		}
		return nil
	})
}

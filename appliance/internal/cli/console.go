package cli

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/console"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/text"
)

func newConsoleCommand(o *connection) *cobra.Command {
	var address, policy string
	c := &cobra.Command{
		Use:   "console",
		Short: "Monitor the cluster in your browser",
		Long: `Serves the console on this machine until Ctrl-C, and opens it. It queries the cluster with your key, as an operator or an
auditor, so the browser needs no certificate. The console is read-only. An operator's session expires after 12 hours.

Each link works once, and the command then prints the next one. On another machine, give --listen a port, and forward it with
ssh -L.

The browser verifies the proofs of entries itself. Give --policy, or it has to trust the keys that the cluster names.
A proof often has only a majority of the nodes' signatures, so the policy should demand no more.`,
		Example: "  strongroom console --policy strongroom.policy",
		RunE: func(c *cobra.Command, _ []string) error {
			v, err := o.newConsoleBackend(policy)
			if err != nil {
				return err
			}
			defer v.close()
			if _, err := v.cluster.GetCluster(c.Context()); err != nil { // a wrong key is easier to correct here
				return explainNoNodeAnswers(err)
			}
			listener, err := connect.ListenLoopback(address)
			if err != nil {
				return err
			}

			var browser platform.Browser
			defer browser.ForgetLink()
			open := term.IsTerminal(o.Out) && platform.HasDesktop()
			o.Say("open this link; Ctrl-C ends the console")
			return connect.ServeHTTP(c.Context(), listener, console.New(console.Config{
				Sources: v.dataSources(), Explain: newConsoleErrorExplainer(time.Now()),
				Ticket: func(fragment string) {
					browser.ForgetLink() // the previous one has been used
					link := "http://" + listener.Addr().String() + "/" + fragment
					if fmt.Fprintln(o.Out, link); open {
						open = false
						_ = browser.OpenLink(link) // if it fails, the person has the link
					}
				},
			}))
		},
	}
	c.Flags().StringVar(&address, "listen", "127.0.0.1:0", "Loopback address for the browser; the port 0 is any free one")
	c.Flags().StringVar(&policy, "policy", "", "File with the keys that have to sign the log (default: those that the cluster names)")
	return o.addConnectionFlags(c)
}

// newConsoleErrorExplainer returns the function that explains errors. After 11 hours, it blames a refusal on the end of the session.
func newConsoleErrorExplainer(start time.Time) func(error) string {
	return func(err error) string {
		if p, is := errors.AsType[*wire.Problem](err); is && p.Named("unknown-client") && time.Since(start) > 11*time.Hour {
			return "The cluster refuses this console. An operator's session ends after 12 hours: start the console again, or run it " +
				"with an auditor's key.\n" + term.Explain(err)
		}
		return term.Explain(err)
	}
}

// consoleBackend gets what the console shows.
type consoleBackend struct {
	*inspector
	policyText []byte // nil: the cluster's own
	policy     *audit.Policy
}

func (o *connection) newConsoleBackend(policy string) (v consoleBackend, err error) {
	if policy != "" {
		if v.policyText, err = textfile.ReadPublic(policy, textfile.Small); err != nil {
			return v, fmt.Errorf("reading the policy: %w", err)
		}
		if v.policy, err = audit.ParsePolicy(v.policyText); err != nil {
			return v, fmt.Errorf("%s: %w", policy, err)
		}
	}
	v.inspector, err = o.newInspector()
	return v, err
}

func (v consoleBackend) dataSources() map[string]console.Source {
	return map[string]console.Source{
		"overview": v.fetchOverview, "tenants": v.fetchTenants, "entries": v.searchLogEntries, "proof": v.fetchLogProof, "export": v.exportLog,
		"proposals": func(r *http.Request) (any, error) { return v.cluster.GetProposals(r.Context()) },
		"clients":   func(r *http.Request) (any, error) { return v.cluster.GetClients(r.Context()) },
		"cluster":   func(r *http.Request) (any, error) { return v.cluster.GetCluster(r.Context()) },
	}
}

// verificationCounts are counted by one node since its start.
type verificationCounts struct {
	Outcomes map[string]float64 `json:"outcomes"`
	Buckets  map[string]float64 `json:"buckets"` // how many took at most so many seconds
}

var verificationMetric = text.NewPattern(`^strongroom_api_request(?:s_total|_seconds_bucket)\{.*\b(outcome|le)="([^"]+)".*\} ([0-9.e+]+)\n`)

func parseVerificationMetrics(metrics []byte) *verificationCounts {
	v := &verificationCounts{map[string]float64{}, map[string]float64{}}
	for line := range bytes.Lines(metrics) {
		if !bytes.Contains(line, []byte(`/verifications"`)) {
			continue
		}
		if found := verificationMetric.FindStringSubmatch(string(line)); found != nil {
			into := map[string]map[string]float64{"outcome": v.Outcomes, "le": v.Buckets}[found[1]]
			if n, err := strconv.ParseFloat(found[3], 64); err == nil {
				into[found[2]] = n
			}
		}
	}
	return v
}

func (v consoleBackend) fetchOverview(r *http.Request) (any, error) {
	s, err := v.fetchClusterStatus(r.Context())
	if err != nil {
		return nil, err
	}
	counts := make([]*verificationCounts, len(s.Nodes)) // nil: the node doesn't answer
	var asking sync.WaitGroup
	for i, n := range s.Nodes {
		if n.Version == "" {
			continue
		}
		asking.Go(func() {
			if metrics, err := v.get(r.Context(), n.APIAddress, "/metrics"); err == nil {
				counts[i] = parseVerificationMetrics(metrics)
			}
		})
	}
	asking.Wait()
	return map[string]any{"status": s, "troubles": s.summariseProblems(), "counts": counts}, nil
}

func (v consoleBackend) fetchTenants(r *http.Request) (any, error) {
	known, err := v.cluster.GetTenants(r.Context())
	if err != nil {
		return nil, err
	}
	return v.fetchTenantsFromLeader(r.Context(), known.Names...)
}

func (v consoleBackend) searchLogEntries(r *http.Request) (any, error) {
	q := wire.LogQuery{Limit: 25}
	for _, f := range listAPIFields(&q) {
		if text := strings.TrimSpace(r.FormValue(f.name)); text != "" {
			if err := f.Set(text); err != nil {
				return nil, fmt.Errorf("%s: %w", f.name, err)
			}
		}
	}
	convertDaysToTimes(&q)
	page, err := v.cluster.GetLogEntries(r.Context(), q)
	if err != nil {
		return nil, err
	}
	words := map[string]string{} // by operation
	for _, text := range page.Entries {
		if e, err := audit.ParseEntry([]byte(text)); err == nil {
			operation := audit.DescribeOperation(e.Operation)
			words[e.Operation] = fmt.Sprintf("%s (%s)", operation.Words, operation.Kind)
		}
	}
	return map[string]any{"entries": page.Entries, "cursor": page.Cursor, "words": words, "hints": listSearchHints(q, page)}, nil
}

// fetchLogProof doesn't verify the proof: the browser does that.
func (v consoleBackend) fetchLogProof(r *http.Request) (any, error) {
	index, err := strconv.ParseInt(r.FormValue("entry"), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("entry: %q must be a whole number", r.FormValue("entry"))
	}
	proof, err := v.cluster.GetLogProof(r.Context(), wire.LogProofQuery{Entry: &index})
	policy := v.policyText
	if err == nil && policy == nil {
		policy, err = clusterLog{cluster: v.cluster}.Policy(r.Context())
	}
	return map[string]any{"proof": string(proof), "policy": string(policy), "own_policy": v.policy != nil}, err
}

func (v consoleBackend) exportLog(r *http.Request) (any, error) {
	dir, err := os.MkdirTemp("", "strongroom-export-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // the open file stays
	config := export.Config{
		Out: filepath.Join(dir, "log.tar"), Policy: v.policy, Asked: export.Asked{From: r.FormValue("from"), To: r.FormValue("to")},
	}
	log := clusterLog{v.cluster, func(string, ...any) {}}
	_ = log.recordExport(r.Context(), &config) // without its entry, the verifier says how far the export reaches
	if _, err := export.Run(r.Context(), log, config); err != nil {
		return nil, err
	}
	return os.Open(config.Out)
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/provision"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

func newNodeCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("node", "Add, update and remove nodes", "",
		newNodeAdmitCommand(o), newNodeUpdateCommand(o), newNodeCancelUpdateCommand(o), newNodeRemoveCommand(o),
		newNodeResumeCommand(o.Terminal), newNodeRecoveryKeyCommand(o.Terminal)))
}

func newNodeRemoveCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster permanently",
		Long: `The node is no longer a voter, and its id is never reused. Its module keeps the keys until its
token is initialised.`,
		Example: "  strongroom node remove n2",
		PreRunE: func(_ *cobra.Command, args []string) error {
			return o.Confirm(args[0], "This removes node "+args[0]+" for good. Its id can't be used again.")
		},
		RunE: o.runRequest(func(q request) (any, error) {
			if err := o.checkMajorityAfterRemoval(q.ctx, q.args[0]); err != nil {
				return nil, err
			}
			return q.RemoveNode(q.ctx, q.args[0])
		}),
	}
}

// sayWhatRemovalNeeds lists the copies of the cluster's addresses, by the state of a proposal to remove a node.
func (o *connection) sayWhatRemovalNeeds(state string) {
	when, isNeeded := map[string]string{"open": "once the node is removed,", "done": "now"}[state]
	if isNeeded {
		o.Say("%s take its address out of each operator's client.toml, company.toml and the connectors' settings, PAM, your "+
			`own front-ends, load balancers and Prometheus. See "Replace a node" in nodes.md`, when)
	}
}

func newNodeAdmitCommand(o *connection) *cobra.Command {
	var safeKey string
	c := &cobra.Command{
		Use:   "admit CODE-OR-FILE...",
		Short: "Propose to add a node, with its pairing code or its request",
		Long: `Give the pairing code that strongroom setup --pair shows on the new node, or the file that strongroom join writes there. Compare
the keys in the text with those that the node shows. Only a node with exactly these keys can join then. When operators have
approved it, run strongroom ceremony where the safe is.

With a pairing code, it warns if the new node's backup place or api.names don't fit those of the other nodes.`,
		Example: "  strongroom node admit CODE\n  strongroom node admit join.json",
		RunE: func(c *cobra.Command, args []string) error {
			readRequest := readJoinFile
			if _, missing := os.Stat(args[0]); missing != nil && pairing.HasCode(args[0]) || len(args) > 1 {
				codes, err := readCodes(o.Terminal, c, args)
				if err != nil {
					return err
				}
				if len(codes.Nodes) != 1 || len(codes.Operators)+len(codes.Clusters) > 0 {
					return usageError(c, errors.New("give the pairing code of one node"))
				}
				readRequest = func(q request) (*provision.Candidate, error) {
					return o.pairWithCluster(q, provision.Admission{Node: codes.Nodes[0], SafeKey: safeKey})
				}
			}
			return o.runRequest(func(q request) (any, error) {
				q.ctx = c.Context() // pairing takes several requests, and each has its own time
				candidate, err := readRequest(q)
				if err != nil {
					return nil, err
				}
				o.warnOfOtherSettings(q.ctx, candidate.Request, candidate.Settings)
				return o.proposeNode(q, candidate.Request)
			})(c, args)
		},
	}
	c.Flags().StringVar(&safeKey, "safe-key", "", safeKeyHelp)
	return c
}

func readJoinFile(q request) (*provision.Candidate, error) {
	var r wire.JoinRequest
	raw, err := textfile.ReadPublic(q.args[0], textfile.Small)
	if err == nil && !utf8.Valid(raw) {
		err = fmt.Errorf("%s: %w", q.args[0], text.CheckUTF8(raw))
	}
	if err == nil && wire.UnmarshalStrict(raw, &r) != nil {
		err = fmt.Errorf("%s is not a request to join, or is from a later release; "+
			"copy the whole file from the new node again", q.args[0])
	}
	if errors.Is(err, fs.ErrNotExist) && len(q.args[0]) > 60 && filepath.Base(q.args[0]) == q.args[0] { // the message would quote a secret
		return nil, fmt.Errorf("the argument is not a file, and as a pairing code it %w: "+
			"copy the whole line again", pairing.ErrMistyped)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the request of a new node: %w", err)
	}
	return &provision.Candidate{Request: &r}, nil
}

// pairWithCluster has a waiting node ask the cluster to let it in.
func (o *connection) pairWithCluster(q request, a provision.Admission) (*provision.Candidate, error) {
	operator, err := o.newOperator(0)
	if err != nil {
		return nil, err
	}
	if a.Cluster, err = q.GetCluster(q.ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(q.ctx, max(o.timeout, time.Minute))
	defer cancel()
	return operator.PointAtCluster(ctx, a)
}

func (o *connection) proposeNode(q request, r *wire.JoinRequest) (*wire.Proposal, error) {
	if host, _, _ := net.SplitHostPort(r.ClusterAddress); !canResolveHost(q.ctx, host) {
		o.Say("this machine can't resolve the name %q. If the nodes can't either, the new one never gets a vote: add "+
			"the name to DNS, or to /etc/hosts on each node", host)
	}
	o.expectedLines = []string{
		"node: " + strconv.QuoteToASCII(r.Node),
		fmt.Sprintf("keys: SHA-256 %x", machine.JoinHash(api.JoinMember(r), r.TransportKey)),
	}
	o.askForLabels(r)
	if open, err := findOpenProposal(q, o.expectedLines); open != nil || err != nil {
		return open, err
	}
	return q.AdmitNode(q.ctx, *r)
}

// findOpenProposal finds a proposal that has all these lines; nil if there is none. With a second one, approvals could split.
func findOpenProposal(q request, lines []string) (*wire.Proposal, error) {
	all, err := q.GetProposals(q.ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range all.Proposals {
		lacksLine := func(line string) bool { return !strings.Contains(p.Text, "\n"+line+"\n") }
		if p.State == "open" && len(p.RejectedBy) == 0 && !slices.ContainsFunc(lines, lacksLine) {
			return q.GetProposal(q.ctx, p.ID)
		}
	}
	return nil, nil
}

func canResolveHost(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, nodeQueryTimeout)
	defer cancel()
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	return err == nil
}

// checkMajorityAfterRemoval refuses a removal after which most of the other nodes don't answer: nothing could undo it.
func (o *connection) checkMajorityAfterRemoval(ctx context.Context, removed string) error {
	in, err := o.newInspector()
	if err != nil {
		return err
	}
	defer in.close()
	s, err := in.fetchClusterStatus(ctx)
	if err != nil {
		return err
	}
	left := 0
	var down []string
	for _, n := range s.Nodes {
		if n.ID == removed || n.Role == "learner" {
			continue
		}
		if left++; n.Version == "" && n.contact == nil {
			down = append(down, n.ID)
		}
	}
	if len(down) == 0 || 2*(left-len(down)) > left {
		return nil
	}
	if !s.Quorum { // the nodes that are down can't be removed first
		return fmt.Errorf("the cluster has no quorum, so it can't remove %s. Start the nodes that are down. If their disks are lost, "+
			"see \"Most nodes are lost\" in disaster-recovery.md", removed)
	}
	return fmt.Errorf("without %s, the cluster would stop for good: %s doesn't answer. Start that node again, or "+
		"remove it first", removed, strings.Join(down, ", "))
}

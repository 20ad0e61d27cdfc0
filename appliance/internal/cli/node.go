package cli

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/textfile"
	"strongroom.internal/cluster/machine"
)

func newNodeCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("node", "Let nodes join, and remove them", "", &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster for good",
		Long: `The node has no vote any more, and its id is never given again. Its module keeps the keys until its
token is initialised.`,
		Example: "  strongroom node remove n2",
		PreRunE: func(_ *cobra.Command, args []string) error {
			return o.Confirm(args[0], "This removes node "+args[0]+" for good. Its id can't come back.")
		},
		RunE: o.runRequest(func(q request) (any, error) {
			if err := o.checkMajorityAfterRemoval(q.ctx, q.args[0]); err != nil {
				return nil, err
			}
			return q.RemoveNode(q.ctx, q.args[0])
		}),
	}, &cobra.Command{
		Use:   "admit FILE",
		Short: "Propose to let a node join, with the request that it has written",
		Long: `The command strongroom join writes the request on the new node. Compare the keys in the text with those that it
shows there. Only a node with exactly these keys can join then.`,
		Example: "  strongroom node admit n2.json",
		RunE: o.runRequest(func(q request) (any, error) {
			var r wire.JoinRequest
			raw, err := textfile.ReadPublic(q.args[0], textfile.Small)
			if err == nil {
				err = wire.UnmarshalStrict(raw, &r)
			}
			if err != nil {
				return nil, fmt.Errorf("reading the request of a new node: %w", err)
			}
			if host, _, _ := net.SplitHostPort(r.ClusterAddress); !canResolveHost(q.ctx, host) {
				o.Say("this machine can't resolve the name %q. If the nodes can't either, the new one never gets a vote: add "+
					"the name to DNS, or to /etc/hosts on each node", host)
			}
			o.expectedLines = []string{
				"node: " + strconv.QuoteToASCII(r.Node),
				fmt.Sprintf("keys: SHA-256 %x", machine.JoinHash(api.JoinMember(&r), r.TransportKey)),
			}
			if err := o.askForLabels(q, &r); err != nil {
				return nil, err
			}
			return q.AdmitNode(q.ctx, r)
		}),
	}))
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
	if !slices.ContainsFunc(s.Nodes, func(n nodeStatus) bool { return n.ID == removed }) {
		o.Say("warning: `strongroom cluster status` shows no node %.200q. Check the id before you sign", removed)
	}
	left := 0
	var down []string
	for _, n := range s.Nodes {
		if n.ID == removed || n.Role == "learner" {
			continue
		}
		if left++; n.Version == "" {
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

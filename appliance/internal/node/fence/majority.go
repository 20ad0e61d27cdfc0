package fence

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/machine"
)

// OverrideFlag is the flag of both restores that sets machine.BeginEpoch.Overrides.
const OverrideFlag = "stop-running-nodes"

// probeTimeout is how long a former member has to prove its key. A TPM may need seconds.
const probeTimeout = 5 * time.Second

// CheckFormerMajorityIsOff refuses a restore while most of the voters in its state run, unless its text overrides that.
// Each has to prove its identity key, so neither a stranger nor a minority can hold up a restore.
func CheckFormerMajorityIsOff(ctx context.Context, act *machine.BeginEpoch, members []machine.Member) error {
	if act.Overrides {
		return nil
	}

	voters := listVoters(members)
	running := listRunningNodes(ctx, voters, listRestoredNodes(act))
	if 2*len(running) <= len(voters) {
		return ctx.Err()
	}
	return term.WithExit(term.ExitRefused, fmt.Errorf("most nodes of the cluster still run (%s), "+
		`so it wasn't restored. If they work, see "Replace a node" in nodes.md. Otherwise, switch them off, `+
		"or have operators approve a restore with --%s", strings.Join(running, ", "), OverrideFlag))
}

func listVoters(members []machine.Member) []machine.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m machine.Member) bool { return !m.Votes() })
}

func listRestoredNodes(act *machine.BeginEpoch) (nodes []machine.Member) {
	if len(act.Nodes) == 0 {
		return []machine.Member{act.Member}
	}

	for _, n := range act.Nodes {
		nodes = append(nodes, n.Member)
	}
	return nodes
}

// listRunningNodes returns the ids of the nodes that prove their key at one of their addresses. It leaves out the
// addresses that their successors have.
func listRunningNodes(ctx context.Context, nodes, successors []machine.Member) (running []string) {
	var mu sync.Mutex // guards running
	var asking sync.WaitGroup
	for _, n := range nodes {
		for _, address := range []string{n.APIAddr, n.ClusterAddr} { // a firewall may close either
			hasAddress := func(m machine.Member) bool { return m.APIAddr == address || m.ClusterAddr == address }
			if slices.ContainsFunc(successors, hasAddress) {
				continue
			}

			asking.Go(func() {
				if canProveKey(ctx, address, n.IdentityKey) {
					mu.Lock()
					defer mu.Unlock()
					running = append(running, n.ID)
				}
			})
		}
	}
	asking.Wait()

	slices.Sort(running)
	return slices.Compact(running)
}

// canProveKey reports whether a server signs a handshake with a key (PKIX DER). In TLS 1.3, it does so before it judges
// its client. So this needs no credentials, and works with nodes of all releases. A stopped node signs nothing.
func canProveKey(ctx context.Context, address string, key []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	dialer := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}} // the key is pinned
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	return bytes.Equal(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo, key)
}

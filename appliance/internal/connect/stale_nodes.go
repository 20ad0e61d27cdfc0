package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// reachTimeout bounds the look whether anything listens at an address that no node has.
const reachTimeout = 1500 * time.Millisecond

// StaleNodes is the warning that a client's list of nodes is out of date.
type StaleNodes struct {
	Stale   []string // the addresses in the list that no longer lead to a node
	Current []string // the cluster's own list
}

func (s *StaleNodes) Error() string {
	return fmt.Sprintf("the list of nodes is out of date: the cluster has no node at %s. Its nodes are at %s. "+
		`Correct "nodes" in this client's configuration, or it stops working when the listed nodes fail`,
		strings.Join(s.Stale, ", "), strings.Join(s.Current, ", "))
}

// FindStaleNodes compares a client's list of nodes with the cluster's. It returns nil if the list is fine, or if the nodes
// are too old to say.
//
// An address that the cluster doesn't know may be that of a load balancer, or another name of a node. So it counts only if
// nothing listens there. That takes no handshake, and so nothing of a TPM.
func FindStaleNodes(ctx context.Context, cluster *client.Client, configured []string) (*StaleNodes, error) {
	known, err := cluster.GetNodeAddresses(ctx)
	if problem, isProblem := errors.AsType[*wire.Problem](err); isProblem && problem.Named("method") {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	isStale := make([]bool, len(configured))
	var looking sync.WaitGroup
	for i, address := range configured {
		switch {
		case slices.Contains(known.Current, address):
		case slices.Contains(known.Removed, address):
			isStale[i] = true
		default:
			looking.Go(func() { isStale[i] = !isListening(ctx, address) })
		}
	}
	looking.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	found := &StaleNodes{Current: known.Current}
	for i, address := range configured {
		if isStale[i] {
			found.Stale = append(found.Stale, address)
		}
	}
	if found.Stale == nil {
		return nil, nil
	}
	return found, nil
}

func isListening(ctx context.Context, address string) bool {
	conn, err := client.Dialer{Timeout: reachTimeout}.DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

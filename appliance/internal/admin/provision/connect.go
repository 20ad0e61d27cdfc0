package provision

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Connection is a cluster that runs as its code says.
type Connection struct {
	ClusterID   string   `json:"cluster_id"`
	TrustDomain string   `json:"trust_domain"`
	Nodes       []string `json:"nodes"` // API addresses
	Operators   []string `json:"operators"`
	Approvals   int      `json:"approvals"`

	authority []byte // PEM
	answers   []nodeAnswer
}

// How long Connect waits while no node holds the order. Nodes start within seconds. So then they are down, or the code is old.
const (
	allNodesPatience  = 20 * time.Second // then a majority is enough
	mostNodesPatience = 2 * time.Minute
)

// Connect has the operator sign the order of a code, if the nodes still wait for signatures. When the cluster runs, it writes what
// later commands need to reach it.
func (o *Operator) Connect(ctx context.Context, code pairing.ClusterCode) (*Connection, error) {
	if len(code.Addresses) == 0 || len(code.Addresses) > machine.MaxFirstNodes {
		return nil, fmt.Errorf("the cluster's code %w: it names %d nodes", pairing.ErrMistyped, len(code.Addresses))
	}
	var waiting []*pairing.Client
	for _, address := range code.Addresses {
		c := pairing.NewClient(address, pairing.Digest{}, o.Session) // the code pins the order, whichever machine shows it
		defer c.Close()
		waiting = append(waiting, c)
	}
	var connection *Connection
	var signed *pairing.Order
	lastSeenWaiting := time.Now()
	err := o.await(ctx, func(ctx context.Context) error {
		order, err := readOrder(ctx, waiting, code)
		if err != nil {
			return err
		}
		if order != nil {
			err := o.signAtNodes(ctx, waiting, order, signed)
			signed, lastSeenWaiting = order, time.Now()
			return err
		}
		needed := len(code.Addresses)
		if time.Since(lastSeenWaiting) > allNodesPatience {
			needed = audit.Majority(needed)
		}
		connection, err = o.askNodes(ctx, code, needed)
		if reason, isNotYet := errors.AsType[notYetError](err); isNotYet && time.Since(lastSeenWaiting) > mostNodesPatience {
			return term.WithExit(term.ExitFailure, fmt.Errorf("%w\n  Run this command again when the nodes are up", reason.error))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	o.describeCluster(connection)
	return connection, o.Profile.saveConnection(o.Terminal, connection.Nodes, connection.authority)
}

// readOrder returns the order that the waiting nodes hold, with all their signatures; nil if no node waits. A node that has
// lost its order counts only if no other has it.
func readOrder(ctx context.Context, nodes []*pairing.Client, code pairing.ClusterCode) (*pairing.Order, error) {
	var found *pairing.Order
	var refusal error
	for _, c := range nodes {
		order, err := getOrderUnlessBusy(ctx, c)
		if errors.Is(err, pairing.ErrRunning) || errors.Is(err, pairing.ErrUnreachable) {
			continue
		}
		if err != nil {
			refusal = err
			continue
		}
		if order.Validate() != nil || order.Code().Order != code.Order || order.Code().Summary != code.Summary {
			return nil, term.WithExit(term.ExitRefused, fmt.Errorf("the node at %s shows a text, "+
				"nodes or operators that don't match the cluster's code. Ask whether there is a newer code. "+
				"If there isn't, that node lies: sign nothing", c.Address))
		}
		if found == nil {
			found = &order
		}
		found.AddSignatures(order.Proposal.Signatures)
	}
	if found == nil {
		return nil, refusal
	}
	return found, nil
}

// questionTimeout bounds a question to one node.
const questionTimeout = 10 * time.Second

func getOrderUnlessBusy(ctx context.Context, c *pairing.Client) (pairing.Order, error) {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	return pairing.GetOrder.Call(ctx, c, pairing.None{})
}

// signAtNodes has the operator sign an order that lacks signatures, and says what the nodes wait for. earlier is the same order from
// the last look, or nil. So nobody is asked twice, whatever the nodes have kept.
func (o *Operator) signAtNodes(ctx context.Context, nodes []*pairing.Client, order, earlier *pairing.Order) error {
	stored := len(order.Proposal.Yes)
	if earlier != nil {
		order.AddSignatures(earlier.Proposal.Signatures)
	}
	if !order.IsApproved() {
		if err := o.signOrder(order); err != nil {
			return err
		}
	}
	if len(order.Proposal.Yes) > stored {
		for _, c := range nodes {
			if _, err := pairing.AddSignatures.Call(ctx, c, order.Proposal.Signatures); err != nil && !errors.Is(err, pairing.ErrRunning) {
				o.Warn(err.Error())
			}
		}
	}
	if !order.IsApproved() {
		return notYetError{fmt.Errorf("%d of %d operators have signed", len(order.Proposal.Yes), order.Roster.Approvals)}
	}
	return notYetError{errors.New("enough operators have signed. The command that creates or restores the cluster " +
		"now starts the nodes; if it was stopped, it must run again on the machine with the safe " +
		"(the offline key module)")}
}

// nodeAnswer is what a running node says about its cluster.
type nodeAnswer struct {
	address string
	cluster *wire.Cluster
	chain   []*x509.Certificate // its own certificate first, the authority last
	err     error
}

const lieAdvice = "Admit no client, and find out why"

// askNodes asks all nodes of a code. It returns a notYetError until enough of them vote. Any node that contradicts the code, or
// another node, is an error.
func (o *Operator) askNodes(ctx context.Context, code pairing.ClusterCode, needed int) (*Connection, error) {
	answers := o.askEach(ctx, code.Addresses)
	connection := &Connection{Nodes: code.Addresses}
	var problems []string
	for _, a := range answers {
		if a.err != nil {
			problems = append(problems, fmt.Sprintf("the node at %s: %s", a.address, describeBriefly(a.err)))
			continue
		}
		if err := connection.addAnswer(a, code); err != nil {
			return nil, term.WithExit(term.ExitRefused, err)
		}
	}
	// The first node has the state from the start. So if all refuse the key, waiting doesn't help.
	if !slices.ContainsFunc(answers, func(a nodeAnswer) bool { return !a.isUnknownOperator() }) {
		return nil, term.WithExit(term.ExitRefused, fmt.Errorf("all nodes refuse your key %s: %w. Operators have to add it first: see "+
			"`strongroom operators change --help`", ssh.FingerprintSHA256(o.Key.PublicKey()), answers[0].err))
	}
	if len(connection.answers) < needed {
		return nil, notYetError{errors.New(strings.Join(problems, "; "))}
	}
	o.Warn(problems...)
	return connection, nil
}

func (o *Operator) askEach(ctx context.Context, addresses []string) []nodeAnswer {
	answers := make([]nodeAnswer, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { answers[i] = o.askNode(ctx, address) })
	}
	asking.Wait()
	return answers
}

// isUnknownOperator reports whether a node has refused the operator's key.
func (a nodeAnswer) isUnknownOperator() bool {
	problem, is := errors.AsType[*client.Problem](a.err)
	return is && problem.Named("unknown-client")
}

// errCertificateChanged is usual once: a node that starts takes over the port on which it has waited.
var errCertificateChanged = errors.New("the node has changed its TLS certificate, as it does when it starts")

// askNode takes any certificate. Its caller compares it with the keys that the cluster's code pins.
func (o *Operator) askNode(ctx context.Context, address string) nodeAnswer {
	a := nodeAnswer{address: address}
	var chain atomic.Pointer[[]*x509.Certificate]
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*o.Session}, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !chain.CompareAndSwap(nil, &s.PeerCertificates) && !slices.EqualFunc(*chain.Load(), s.PeerCertificates, (*x509.Certificate).Equal) {
				return errCertificateChanged
			}
			return nil
		},
	}

	// There is no other node to leave time for, and each new handshake would add to the work of a slow module.
	c, err := client.New(client.Config{
		Nodes: []string{address}, TLS: config, Timeout: questionTimeout, AttemptTimeout: questionTimeout,
	})
	if err != nil {
		a.err = err
		return a
	}
	defer c.Close()
	a.cluster, a.err = c.GetCluster(ctx)
	problem, isProblem := errors.AsType[*client.Problem](a.err)
	if isProblem && problem.Status == http.StatusServiceUnavailable || errors.Is(a.err, errCertificateChanged) {
		a.err = errors.New("the node is starting, or can't reach a leader yet")
	}
	if a.err != nil {
		return a
	}
	a.chain = *chain.Load()
	// A node that is catching up may still have the state of a backup.
	if !slices.ContainsFunc(a.cluster.Nodes, func(n wire.Node) bool { return n.ID == a.cluster.Node && n.Voter }) {
		a.err = errors.New("the node is still joining, and has no vote yet")
	}
	return a
}

// addAnswer checks an answer against the code and against the answers before it.
func (c *Connection) addAnswer(a nodeAnswer, code pairing.ClusterCode) error {
	if said, err := pairing.NewClusterCode(a.cluster); err != nil || said.Summary != code.Summary {
		return fmt.Errorf("the node at %s names operators, nodes or keys that don't match the cluster's code:\n  "+
			"%s\nIf these have changed since the code was made, get a new one: "+
			"any connected operator runs `strongroom cluster code`. Otherwise: %s",
			a.address, strings.Join(describeMembers(a.cluster), "\n  "), lieAdvice)
	}
	leaf, root := a.chain[0], a.chain[len(a.chain)-1]
	if !slices.ContainsFunc(a.cluster.Nodes, func(n wire.Node) bool {
		return n.APIAddress == a.address && bytes.Equal(n.IdentityKey, leaf.RawSubjectPublicKeyInfo)
	}) {
		return fmt.Errorf("the machine at %s doesn't have the key of that node: "+
			"somebody may be intercepting the connection", a.address)
	}
	authority := node.PEM(root.Raw)
	if leaf.CheckSignatureFrom(root) != nil || c.authority != nil && !bytes.Equal(c.authority, authority) {
		return fmt.Errorf("the node at %s shows a different certificate authority from the other nodes. %s", a.address, lieAdvice)
	}
	if len(c.answers) > 0 && !bytes.Equal(a.cluster.SafeKey, c.answers[0].cluster.SafeKey) {
		return fmt.Errorf("the nodes at %s and %s name different safes. %s", c.answers[0].address, a.address, lieAdvice)
	}
	c.ClusterID, c.TrustDomain, c.Approvals, c.Operators = a.cluster.ID, a.cluster.TrustDomain, a.cluster.Approvals, nil
	for _, operator := range a.cluster.Operators {
		c.Operators = append(c.Operators, operator.Name)
	}
	c.authority, c.answers = authority, append(c.answers, a)
	return nil
}

// describeMembers returns a line for each operator and each node.
func describeMembers(seen *wire.Cluster) (lines []string) {
	for _, o := range seen.Operators {
		operator, _ := machine.ParseOperator(o.Name, o.Key) // its fingerprint then says that it is unreadable
		lines = append(lines, fmt.Sprintf("operator %.64q, key %s", o.Name, operator.Fingerprint()))
	}
	for _, n := range seen.Nodes {
		lines = append(lines, fmt.Sprintf("node %.64q at %.256q, module %.256q, serial %.64q", n.ID, n.APIAddress, n.Module, n.ModuleSerial))
	}
	return lines
}

// describeCluster is also for an operator who comes when enough others have signed.
func (o *Operator) describeCluster(c *Connection) {
	seen := c.answers[0].cluster
	o.Say("%d of %d nodes agree with the cluster's code:\n  %s\n  safe with the key SHA-256 %x", len(c.answers), len(c.Nodes),
		strings.Join(describeMembers(seen), "\n  "), sha256.Sum256(seen.SafeKey))
}

// describeBriefly keeps only the innermost cause of a node that can't be reached, which is usual while it starts.
func describeBriefly(err error) string {
	if cause, isNetwork := errors.AsType[syscall.Errno](err); isNetwork && errors.Is(err, client.ErrUnavailable) {
		return "not reachable (" + cause.Error() + ")"
	}
	return err.Error()
}

package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
)

// Addresses are how others reach a node.
type Addresses struct {
	Cluster, API string   // host:port
	Names        []string // more host names and IP addresses of the API, for the certificate
}

// announceAddresses tells the cluster where this node is, if that has changed, and gives the node a certificate with its new
// names. It can be repeated after each step.
func (n *Node) announceAddresses(ctx context.Context) error {
	info, a := n.cluster.Load(), n.Addresses
	if info == nil || a.Cluster == "" {
		return nil
	}
	leaf, err := n.readCertificate()
	if err != nil {
		return err
	}
	n.lacksAPIName.Store(!hasHostOf(leaf, a.API))

	all, err := View(n, machine.State.Members)
	i := slices.IndexFunc(all, func(m machine.Member) bool { return m.ID == n.NodeID && m.Votes() })
	if err != nil || i < 0 {
		return err
	}
	m := all[i]
	if m.ClusterAddr != a.Cluster || m.APIAddr != a.API || !slices.Equal(m.Names, a.Names) {
		return n.proposeAddressChange(ctx, info.ID, machine.Move{
			ID: n.NodeID, ClusterAddr: a.Cluster, APIAddr: a.API, Names: a.Names, Number: m.Moves + 1,
		})
	}
	return errors.Join(n.renewCertificate(ctx, leaf, m), n.keepTrustedRoots(ctx), n.renewAuthority(ctx, info))
}

func (n *Node) proposeAddressChange(ctx context.Context, cluster string, m machine.Move) error {
	err := n.checkAddressesAreFree() // a refused command would only fill the log
	if err != nil {
		return err
	}
	if m.Signature, err = SignText(ctx, n.Pool, m.Text(cluster)); err != nil {
		return err
	}
	if _, _, err = n.ProposeCluster(ctx, machine.Command{Move: &m}); err == nil {
		n.Log.Info("the cluster knows the new addresses of this node", "cluster", m.ClusterAddr, "api", m.APIAddr,
			"names", strings.Join(m.Names, " "))
	}
	return err
}

// checkAddressesAreFree returns an error if the cluster has one of this node's addresses for another member.
func (n *Node) checkAddressesAreFree() error {
	members, err := View(n, machine.State.Members)
	for _, m := range members {
		if m.ID != n.NodeID && !m.Retired && (m.ClusterAddr == n.Addresses.Cluster || m.APIAddr == n.Addresses.API) {
			return fmt.Errorf(`this node can't move: another member still has its new address, node %s. `+
				`See "Swap addresses" in nodes.md`, m.ID)
		}
	}
	return err
}

// checkAddress is the readiness check of a node that has moved. It fails if clients refuse the node's certificate at
// the new address, or if the move may be why the node has no quorum.
func (n *Node) checkAddress(hasQuorum bool) error {
	if !hasQuorum && n.hasUnrecordedMove() {
		return errors.New("this node is cut off: it has moved, and reaches no majority: " +
			`nodes that have all moved need cluster.peers. See "Change the IP address of a node" in nodes.md`)
	}
	if !n.lacksAPIName.Load() {
		return nil
	}

	why := cmp.Or(n.checkAddressesAreFree(), errors.New("the node gets a new certificate when it votes in a "+
		"cluster with a quorum"))
	return fmt.Errorf("clients refuse its certificate at %s: %w", n.Addresses.API, why)
}

// hasUnrecordedMove reports whether the state has another cluster address for this node than its configuration.
func (n *Node) hasUnrecordedMove() bool {
	members, _ := View(n, machine.State.Members) // without a state, other checks fail
	return n.Addresses.Cluster != "" && slices.ContainsFunc(members, func(m machine.Member) bool {
		return m.ID == n.NodeID && m.ClusterAddr != n.Addresses.Cluster
	})
}

func (n *Node) readCertificate() (*x509.Certificate, error) {
	block, _ := pem.Decode(n.Chain())
	if block == nil {
		return nil, errors.New("reading the node's certificate: not PEM")
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("reading the node's certificate: %w", err)
	}
	return leaf, nil
}

// hasHostOf reports whether a certificate names the host of a host:port.
func hasHostOf(leaf *x509.Certificate, address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return slices.Contains(leaf.DNSNames, host) || leaf.VerifyHostname(host) == nil
}

// renewCertificate replaces a certificate that has other names, whose root has ended, or that is in its last year.
func (n *Node) renewCertificate(ctx context.Context, leaf *x509.Certificate, m machine.Member) error {
	info := n.cluster.Load()
	n.certificateEnds.Store(&leaf.NotAfter)
	n.certificateRoot.Store(rootVersion(leaf.Issuer))
	next := nodeTemplate(info.TrustDomain, m.ID, n.Now(), append([]string{m.ClusterAddr, m.APIAddr}, m.Names...)...)
	named := slices.Equal(next.DNSNames, leaf.DNSNames) && slices.EqualFunc(next.IPAddresses, leaf.IPAddresses, net.IP.Equal)
	roots, err := View(n, readTrustedRoots)
	if err != nil {
		return err
	}
	// The state of a node that has just joined or started may be behind its certificate.
	hasTrustedRoot := rootVersion(leaf.Issuer) >= roots[0].version
	if named && hasTrustedRoot && leaf.NotAfter.Sub(n.Now()) > nodeLifetime/10 || n.OnTime() != nil {
		return nil
	}
	der, err := n.issueCertificate(ctx, roots[0], next, leaf.PublicKey)
	if err != nil {
		return err
	}
	if _, _, err := n.ProposeCluster(ctx, machine.Command{Certify: &machine.Certify{
		Identity: next.URIs[0].String(), SHA256: sha256.Sum256(der), NotAfter: account.Time(next.NotAfter.UnixMilli()),
	}}); err != nil {
		return err
	}
	failpoint.Hit("root-certified")
	return n.KeepChain(roots[0].encodeChain(der))
}

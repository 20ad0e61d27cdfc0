package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// rootReportQueue has what each identity has said last about its roots, until commitRootReports takes it.
type rootReportQueue struct {
	mu         sync.Mutex
	byIdentity map[string]namedRoots
}

type namedRoots struct {
	header    string
	isRenewal bool
}

const maxNamedRoots = 16

// NoteTrustedRoots takes a request's header with the roots that its client trusts. It does nothing before the first rotation of all keys.
//
// A missing header counts only for a tenant's client. People and auditors also ask with tools that send none, and that read the
// file each time.
func (n *Node) NoteTrustedRoots(c Caller, header string, isRenewal bool) {
	if n.installed.newest.Load() <= 1 || c.Identity == "" || header == "" && (isRenewal || c.Tenant == "") {
		return
	}
	q := &n.rootReports
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byIdentity == nil {
		q.byIdentity = map[string]namedRoots{}
	}
	last, found := q.byIdentity[c.Identity]
	if !found || last.header != "" && (last.header != header || last.isRenewal) {
		q.byIdentity[c.Identity] = namedRoots{header, isRenewal}
	}
}

// findRootRange returns which of the roots a header names.
func findRootRange(roots []root, header string) (trusted machine.RootRange) {
	named := strings.Fields(header)
	named = named[:min(len(named), maxNamedRoots)]
	for _, r := range roots {
		if sum := sha256.Sum256(r.RawSubjectPublicKeyInfo); slices.Contains(named, hex.EncodeToString(sum[:8])) {
			trusted = machine.RootRange{Oldest: cmp.Or(trusted.Oldest, r.version), Newest: r.version}
		}
	}
	return trusted
}

// commitRootReports commits the reports that are news. One that is lost comes again with the client's next request.
func (n *Node) commitRootReports(ctx context.Context) error {
	n.rootReports.mu.Lock()
	queued := n.rootReports.byIdentity
	n.rootReports.byIdentity = nil
	n.rootReports.mu.Unlock()
	if len(queued) == 0 {
		return nil
	}
	sets, err := View(n, machine.State.KeySets)
	if err != nil || len(sets) == 1 {
		return err
	}
	roots, err := parseRoots(sets)
	if err != nil {
		return err
	}
	for identity, named := range queued {
		q := &machine.ReportRoots{Identity: identity, Roots: findRootRange(roots, named.header), IsRenewal: named.isRenewal}
		last, err := n.newestState().RootReport(identity)
		if err == nil && q.IsNews(last, n.Time()) {
			_, _, err = n.ProposeCluster(ctx, machine.Command{Actor: identity, ReportRoots: q})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// RootHolder is a client, an operator or an officer, and the roots that it has reported.
type RootHolder struct {
	Identity string
	Name     string // for people
	IsClient bool
	SignsIn  bool // see machine.Client.SignsIn
	Roots    machine.RootRange
}

// ListRootHolders lists all who need an authority.pem, clients first. Clients that only operators could let in again are left out.
func ListRootHolders(s machine.State, now account.Time) (all []RootHolder, err error) {
	info, _, errInfo := s.Cluster()
	clients, errClients := s.Clients()
	roster, _, errRoster := s.Roster()
	if err := errors.Join(errInfo, errClients, errRoster); err != nil {
		return nil, err
	}
	slices.SortFunc(clients, func(a, b machine.Client) int { return strings.Compare(a.Identity, b.Identity) })
	for _, c := range clients {
		switch state, err := s.ClientState(&c, now); {
		case err != nil:
			return nil, err
		case state == machine.ClientWorking, state == machine.ClientRenewalOverdue, state == machine.ClientRenewable:
			all = append(all, RootHolder{Identity: c.Identity, Name: "client " + c.Identity, IsClient: true, SignsIn: c.SignsIn()})
		}
	}
	isListed := map[string]bool{} // by SSH key
	addPerson := func(o machine.Operator, role Role, id string) {
		if !isListed[string(o.Key)] {
			isListed[string(o.Key)] = true
			all = append(all, RootHolder{Identity: SPIFFE(info.TrustDomain, role.String(), id).String(), Name: role.String() + " " + o.Name})
		}
	}
	for _, o := range roster.Operators {
		addPerson(o, Operator, o.Name)
	}
	err = s.ManagedTenants(func(tenant string, p account.ManagedPolicy) {
		officers, _ := machine.ParseOfficers(p.Officers) // they were checked when the policy was set
		for _, o := range officers {
			for _, signer := range o.SSHSigners() {
				addPerson(machine.Operator{Name: tenant + "/" + o.Name, Key: signer.Key}, Officer, officerID(signer))
			}
		}
	})
	for i := 0; i < len(all) && err == nil; i++ {
		var report machine.RootReport
		report, err = s.RootReport(all[i].Identity)
		all[i].Roots = report.Roots
	}
	return all, err
}

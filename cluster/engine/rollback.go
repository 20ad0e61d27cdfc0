package engine

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/pace"
	"strongroom.internal/cluster/internal/peer"
	"strongroom.internal/cluster/pebbles"
)

// A node that is started with an old copy of its own disk could vote twice in a term, and help others to forget what was
// committed. It can't see that by itself. So each second it signs how far it is, and tells the others. They keep that in
// their states. Before it takes part again, it asks them: see checkDiskRollback.

// ErrSetBack: the node's disk is older than what the node has signed.
var ErrSetBack = errors.New("this node's disk was set back to an earlier state")

// signedPosition says how far a node is. No number ever gets smaller on its disk.
type signedPosition struct {
	Term      uint64 `cbor:"1,keyasint"` // in which it may have voted
	Applied   uint64 `cbor:"2,keyasint"`
	Signature []byte `cbor:"3,keyasint"` // of the key of its certificate: ECDSA over SHA-256, as ASN.1
}

// textToSign begins with a line that says what it is, so that no other signature can be taken for it.
func (p *signedPosition) textToSign(trustDomain, node string) []byte {
	return fmt.Appendf(nil, "strongroom position v1\n%s\n%s\n%d %d\n", trustDomain, node, p.Term, p.Applied)
}

func (p *signedPosition) isAfter(q *signedPosition) bool {
	return p.Term >= q.Term && p.Applied >= q.Applied && (p.Term > q.Term || p.Applied > q.Applied)
}

// reachedPrefix begins the keys of the positions that other nodes have signed.
const reachedPrefix = "z/reached/"

// rollbackCheckTimeout is how long a node waits for an answer.
const rollbackCheckTimeout = 2 * time.Second

// errNotParticipating: this node sends no message of Raft, and takes none, until checkDiskRollback has passed.
var errNotParticipating = errors.New("this node waits for most members to confirm that its disk wasn't rolled back")

// keepSigningPosition signs how far this node is, each second. A slow module signs less often, but a new term at once. While the
// module is away, the others know of what it signed last.
func (r *Raft) keepSigningPosition() {
	tick := time.Tick(min(pingEvery, r.cfg.Heartbeat))
	last := &signedPosition{}
	var due time.Time
	for {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}
		now := &signedPosition{Term: r.raft.CurrentTerm(), Applied: r.fsm.lastChange.Load()}
		began := time.Now()
		if !now.isAfter(last) || now.Term == last.Term && began.Before(due) {
			continue
		}
		if err := r.signPosition(now); err != nil {
			r.cfg.Logger.Debug("signing this node's position in the Raft log", "error", err)
			continue
		}
		last, due = now, began.Add(pace.Interval(0, time.Since(began)))
		r.signedPosition.Store(now)
	}
}

func (r *Raft) signPosition(p *signedPosition) error {
	certificate, err := r.cfg.Certificate()
	if err != nil {
		return err
	}
	key, ok := certificate.PrivateKey.(crypto.Signer)
	if !ok {
		return errors.New("the private key of this node's certificate can't sign")
	}
	p.Signature, err = crypto.SignMessage(key, rand.Reader, p.textToSign(r.cfg.TrustDomain, r.cfg.NodeID), crypto.SHA256)
	return err
}

// hasOwnSignature reports whether this node has signed the position.
func (r *Raft) hasOwnSignature(p *signedPosition) bool {
	certificate, err := r.cfg.Certificate()
	if err != nil || p == nil {
		return false
	}
	leaf, err := x509.ParseCertificate(certificate.Certificate[0])
	return err == nil && p.verifySignature(leaf, r.cfg.TrustDomain, r.cfg.NodeID) == nil
}

func (p *signedPosition) verifySignature(leaf *x509.Certificate, trustDomain, node string) error {
	return leaf.CheckSignature(x509.ECDSAWithSHA256, p.textToSign(trustDomain, node), p.Signature)
}

// recordPeerPosition stores the position that another node reports, if it is newer and has that node's signature.
// A node that still waits stores none. Otherwise, a position from a rolled-back disk would shut out the newest disk.
func (r *Raft) recordPeerPosition(node string, p *signedPosition) error {
	if p == nil || !r.participates.Load() {
		return nil
	}
	known, err := r.loadPeerPosition(node)
	if err != nil || known != nil && !p.isAfter(known) {
		return err
	}
	leaf := r.link.CertificateOf(node)
	if leaf == nil { // the connection has ended
		return nil
	}
	if err := p.verifySignature(leaf, r.cfg.TrustDomain, node); err != nil {
		return err
	}
	return r.storePeerPosition(node, p)
}

// storePeerPosition stores what another node has signed. After a start, a node can be behind what it had applied, until it has read
// its log.
func (r *Raft) storePeerPosition(node string, p *signedPosition) error {
	st, err := r.fsm.acquireState()
	if err != nil {
		return err
	}
	defer st.release()
	b, err := cbor.Marshal(p)
	if err != nil {
		return err
	}
	return st.db.Set([]byte(reachedPrefix+node), b, pebble.NoSync)
}

// loadPeerPosition returns the newest position that another node has signed; nil if this node has heard of none.
func (r *Raft) loadPeerPosition(node string) (*signedPosition, error) {
	st, err := r.fsm.acquireState()
	if err != nil {
		return nil, err
	}
	defer st.release()
	b, err := pebbles.Get(st.db, []byte(reachedPrefix+node))
	if err != nil || b == nil {
		return nil, err
	}
	p := &signedPosition{}
	return p, cbor.Unmarshal(b, p)
}

// checkDiskRollback refuses a disk that is older than what this node has signed. The node takes part in Raft as soon as most
// voters have answered, itself included. If they are down, it waits for them in the background: the others may be starting too.
func (r *Raft) checkDiskRollback() error {
	term, err := r.store.GetUint64([]byte(keyTerm))
	if err != nil {
		return err
	}
	last, config, err := r.readLastIndexAndConfiguration()
	if err != nil {
		return err
	}
	own, all := &signedPosition{Term: term, Applied: last}, membersOf(config)
	if err := r.checkRollbackWithMembers(own, all); err != nil || r.participates.Load() {
		return err
	}
	r.cfg.Logger.Info(errNotParticipating.Error())
	r.running.Go(func() {
		for tick := time.Tick(r.cfg.Heartbeat / 10); !r.participates.Load(); {
			select {
			case <-tick:
			case <-r.stopping:
				return
			}
			if err := r.checkRollbackWithMembers(own, all); err != nil {
				r.stopWithFatalError(err)
				return
			}
		}
	})
	return nil
}

// checkRollbackWithMembers asks all members at once, and those that joined while this node was away. They can't make anything up,
// because they have to show this node's own signature.
func (r *Raft) checkRollbackWithMembers(own *signedPosition, all []Member) error {
	voters := 0
	for _, m := range all {
		if m.Voter {
			voters++
		}
	}
	for _, m := range r.knownAndReportedMembers() {
		if !hasMember(all, m.ID) {
			all = append(all, m)
		}
	}
	ctx, cancel := context.WithTimeout(r.life, min(rollbackCheckTimeout, r.cfg.rpcTimeout()))
	defer cancel()
	var mu sync.Mutex // guards heard and err
	var asked sync.WaitGroup
	heard := 0
	var err error
	for _, m := range all {
		asked.Go(func() {
			answers, wrong := r.checkRollbackWithMember(ctx, m, own)
			mu.Lock()
			defer mu.Unlock()
			if answers && m.Voter {
				heard++
			}
			err = cmp.Or(err, wrong) // one is enough to read
		})
	}
	asked.Wait()
	if err == nil && (2*heard > voters || voters == 0) {
		r.participates.Store(true)
	}
	return err
}

func (r *Raft) checkRollbackWithMember(ctx context.Context, m Member, own *signedPosition) (answers bool, err error) {
	if m.ID == r.cfg.NodeID {
		return true, nil
	}
	question, err := r.newHistoryQuestion(m.ID)
	if err != nil && r.life.Err() == nil {
		return false, err
	}

	body, err := r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindPing, question.payload)
	var p pong
	if err != nil || cbor.Unmarshal(body, &p) != nil {
		return false, nil
	}
	if !r.hasOwnSignature(p.Yours) || p.Yours.Term <= own.Term && p.Yours.Applied <= own.Applied {
		return r.compareHistory(question, p.History), nil
	}
	return true, fmt.Errorf("%w: its state ends at Raft entry %d and term %d, "+
		"but node %s shows this node's signature of entry %d and term %d. "+
		"Was an old copy of the disk or of the virtual machine put back? Start the node with its newest disk. "+
		"If that is lost, remove the node, and let a new one join. "+
		`If most nodes were rolled back, see "After a snapshot rollback" in backup.md`,
		ErrSetBack, own.Applied, own.Term, m.ID, p.Yours.Applied, p.Yours.Term)
}

func (r *Raft) readLastIndexAndConfiguration() (last uint64, config raft.Configuration, err error) {
	_, config = r.fsm.appliedConfiguration()
	if last, err = r.store.LastIndex(); err != nil {
		return 0, config, err
	}
	for i := r.fsm.applied.index + 1; i <= last; i++ {
		var l raft.Log
		if err := r.store.GetLog(i, &l); err != nil {
			return 0, config, fmt.Errorf("reading entry %d of the Raft log: %w", i, err)
		}
		if l.Type == raft.LogConfiguration {
			config = raft.DecodeConfiguration(l.Data)
		}
	}
	return max(last, r.fsm.applied.index), config, nil
}

package cluster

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

	"strongroom.internal/cluster/pebbles"
)

// A node that is started with an old copy of its own disk could vote twice in a term, and help others to forget what was
// committed. It can't see that by itself. So each second it signs how far it is, and tells the others. They keep that in
// their states. Before it takes part again, it asks them: see notSetBack.

// ErrSetBack: the node's disk is older than what the node has signed.
var ErrSetBack = errors.New("this node's disk was set back")

// reached is how far a node is. No number ever gets smaller on its disk.
type reached struct {
	Term      uint64 `cbor:"1,keyasint"` // in which it may have voted
	Applied   uint64 `cbor:"2,keyasint"`
	Signature []byte `cbor:"3,keyasint"` // of the key of its certificate: ECDSA over SHA-256, as ASN.1
}

// text is what a node signs. Its first line says what it is, so that no other signature can be taken for it.
func (p *reached) text(trustDomain, node string) []byte {
	return fmt.Appendf(nil, "strongroom position v1\n%s\n%s\n%d %d\n", trustDomain, node, p.Term, p.Applied)
}

func (p *reached) after(q *reached) bool {
	return p.Term >= q.Term && p.Applied >= q.Applied && (p.Term > q.Term || p.Applied > q.Applied)
}

// reachedPrefix is of what other nodes have signed.
const reachedPrefix = "z/reached/"

// setBackPatience is how long a node waits for an answer.
const setBackPatience = 2 * time.Second

// errNotHeard: this node sends no message of Raft, and takes none, until it partakes.
var errNotHeard = errors.New("this node waits for most members to say how far it was")

// signReached keeps signing how far this node is. While its module is away, the others know of what it signed last.
func (r *Raft) signReached() {
	tick := time.Tick(min(pingEvery, r.cfg.Heartbeat))
	last := &reached{}
	for {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}
		now := &reached{Term: r.raft.CurrentTerm(), Applied: r.fsm.progress.now()}
		if !now.after(last) {
			continue
		}
		if err := r.sign(now); err != nil {
			r.cfg.Logger.Debug("signing how far this node is", "error", err)
			continue
		}
		last = now
		r.reached.Store(now)
	}
}

func (r *Raft) sign(p *reached) error {
	certificate, err := r.cfg.Certificate()
	if err != nil {
		return err
	}
	key, ok := certificate.PrivateKey.(crypto.Signer)
	if !ok {
		return errors.New("the certificate's key can't sign")
	}
	p.Signature, err = crypto.SignMessage(key, rand.Reader, p.text(r.cfg.TrustDomain, r.cfg.NodeID), crypto.SHA256)
	return err
}

// signedHere says whether this node has signed it.
func (r *Raft) signedHere(p *reached) bool {
	certificate, err := r.cfg.Certificate()
	if err != nil || p == nil {
		return false
	}
	leaf, err := x509.ParseCertificate(certificate.Certificate[0])
	return err == nil && p.signedBy(leaf, r.cfg.TrustDomain, r.cfg.NodeID) == nil
}

func (p *reached) signedBy(leaf *x509.Certificate, trustDomain, node string) error {
	return leaf.CheckSignature(x509.ECDSAWithSHA256, p.text(trustDomain, node), p.Signature)
}

// hearReached notes what another node says of itself, if it has signed that.
func (r *Raft) hearReached(node string, p *reached) error {
	if p == nil {
		return nil
	}
	known, err := r.reachedBy(node)
	if err != nil || known != nil && !p.after(known) {
		return err
	}
	r.link.mu.Lock()
	leaf := r.link.leaves[node]
	r.link.mu.Unlock()
	if leaf == nil { // the connection has ended
		return nil
	}
	if err := p.signedBy(leaf, r.cfg.TrustDomain, node); err != nil {
		return err
	}
	return r.keepReached(node, p)
}

// keepReached notes what another node has signed. After a start, a node can be behind what it had applied, until it has read
// its log.
func (r *Raft) keepReached(node string, p *reached) error {
	st, err := r.fsm.current()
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

// reachedBy is the newest that another node has signed; nil when this one has heard of nothing.
func (r *Raft) reachedBy(node string) (*reached, error) {
	st, err := r.fsm.current()
	if err != nil {
		return nil, err
	}
	defer st.release()
	b, err := pebbles.Get(st.db, []byte(reachedPrefix+node))
	if err != nil || b == nil {
		return nil, err
	}
	p := &reached{}
	return p, cbor.Unmarshal(b, p)
}

// notSetBack refuses a disk that is older than what this node has signed. The node partakes in Raft as soon as most
// voters have answered, itself included. If they are down, it waits for them in the background: the others may be
// starting too.
func (r *Raft) notSetBack() error {
	term, err := r.store.GetUint64([]byte(keyTerm))
	if err != nil {
		return err
	}
	last, config, err := r.logged()
	if err != nil {
		return err
	}
	own, all := &reached{Term: term, Applied: last}, members(config)
	if err := r.askReached(own, all); err != nil || r.partakes.Load() {
		return err
	}
	r.cfg.Logger.Info(errNotHeard.Error())
	r.running.Go(func() {
		for tick := time.Tick(r.cfg.Heartbeat / 10); !r.partakes.Load(); {
			select {
			case <-tick:
			case <-r.stopping:
				return
			}
			if err := r.askReached(own, all); err != nil {
				r.die(err)
				return
			}
		}
	})
	return nil
}

// askReached asks all members at once, and those that joined while this node was away. They can't make anything up,
// because they have to show this node's own signature.
func (r *Raft) askReached(own *reached, all []Member) error {
	voters := 0
	for _, m := range all {
		if m.Voter {
			voters++
		}
	}
	for _, m := range r.neighbours() {
		if !has(all, m.ID) {
			all = append(all, m)
		}
	}
	ctx, cancel := context.WithTimeout(r.life, min(setBackPatience, r.cfg.rpcTimeout()))
	defer cancel()
	var mu sync.Mutex // guards heard and err
	var asked sync.WaitGroup
	heard := 0
	var err error
	for _, m := range all {
		asked.Go(func() {
			answers, wrong := r.askSetBack(ctx, m, own)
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
		r.partakes.Store(true)
	}
	return err
}

func (r *Raft) askSetBack(ctx context.Context, m Member, own *reached) (answers bool, err error) {
	if m.ID == r.cfg.NodeID {
		return true, nil
	}
	body, err := r.peers.call(ctx, address(m.ID, m.Address), kindPing, nil)
	var p pong
	if err != nil || cbor.Unmarshal(body, &p) != nil {
		return false, nil
	}
	if !r.signedHere(p.Yours) || p.Yours.Term <= own.Term && p.Yours.Applied <= own.Applied {
		return true, nil
	}
	return true, fmt.Errorf("%w: it has all up to entry %d and term %d, and node %s shows this node's signature of entry %d and term %d. "+
		"Was an old copy of the disk or of the virtual machine put back? Start the node with its newest disk. If that is lost, "+
		"remove the node, and let a new one join", ErrSetBack, own.Applied, own.Term, m.ID, p.Yours.Applied, p.Yours.Term)
}

// logged is the last entry that this node's disk has, and the newest configuration.
func (r *Raft) logged() (last uint64, config raft.Configuration, err error) {
	_, config = r.fsm.configuration()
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

package engine

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
	"strongroom.internal/cluster/pebbles"
)

// signatures has the signatures of one state, by member.
type signatures map[string][]byte

// encodeSignatures returns the signatures of a state, as a snapshot has them.
func (s *markedStates) encodeSignatures(k *markedState) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cbor.Marshal(k.signed)
}

// hashState computes what is to be signed of a state.
func (s *markedStates) hashState(ctx context.Context, k *markedState) error {
	s.mu.Lock()
	hashed := k.text != nil
	s.mu.Unlock()
	if hashed {
		return nil
	}
	began := time.Now()
	it, err := k.snap.NewIter(nil)
	if err != nil {
		return err
	}
	sum := newStateHash()
	for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		sum.add(it.Key(), v)
	}
	if err := errors.Join(ctx.Err(), it.Error(), it.Close()); err != nil {
		return fmt.Errorf("hashing the state: %w", err)
	}
	s.hashDuration = time.Since(began)
	s.mu.Lock()
	defer s.mu.Unlock()
	k.hashedByAllAt = time.Now().Add(s.hashDuration)
	k.text = stateTextToSign(s.cfg.TrustDomain, k.at, sum.Sum(nil))
	return nil
}

// stateHash hashes the records that all nodes have in common, each as in a snapshot, by ascending key.
type stateHash struct{ hash.Hash }

func newStateHash() stateHash { return stateHash{sha256.New()} }

func (h stateHash) add(key, value []byte) {
	switch string(key) {
	case string(keyConfig), string(keyLog), string(keyTree):
	default:
		if len(key) < len(userPrefix) || string(key[:len(userPrefix)]) != userPrefix {
			return
		}
	}
	for _, b := range [][]byte{key, value} {
		var length [4]byte
		binary.BigEndian.PutUint32(length[:], uint32(len(b)))
		h.Write(length[:])
		h.Write(b)
	}
}

// stateTextToSign returns what members sign. Its first line says what it is, so that no other signature can be taken for it.
func stateTextToSign(trustDomain string, at position, sum []byte) []byte {
	return fmt.Appendf(nil, "strongroom state v1\n%s\n%d %d\n%s\n", trustDomain, at.index, at.term, base64.StdEncoding.EncodeToString(sum))
}

// SignState has the newest state signed by this node, unless that was done: sign gets the text.
func (r *Raft) SignState(sign func(text []byte) ([]byte, error)) error {
	s := r.fsm.states
	k, done := s.acquire(func() *markedState {
		if k := s.newest; k != nil && k.text != nil && k.signed[r.cfg.NodeID] == nil {
			return k
		}
		return nil
	})
	defer done()
	if k == nil {
		return nil
	}
	signature, err := sign(k.text)
	if err != nil {
		return fmt.Errorf("signing the state: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k.signed[r.cfg.NodeID] = signature
	s.wake()
	return nil
}

// collectSignatures asks the other voters for the signatures that a state lacks.
func (s *markedStates) collectSignatures(ctx context.Context, k *markedState) error {
	s.mu.Lock()
	var lacking []Member
	for _, m := range membersOf(k.config) {
		if m.Voter && m.ID != s.cfg.NodeID && k.signed[m.ID] == nil {
			lacking = append(lacking, m)
		}
	}
	s.mu.Unlock()
	answers := make(chan signatures, len(lacking))
	for _, m := range lacking {
		go func() {
			theirs, _ := s.fetchSignatures(ctx, m, k.at) // it is down, or has not got so far: the next time
			answers <- theirs
		}()
	}
	err := s.addValidSignatures(k, nil) // this node's own may be new
	for range lacking {
		err = errors.Join(err, s.addValidSignatures(k, <-answers))
	}
	return err
}

// addValidSignatures keeps those of the signatures that are valid. With those of most voters, the state can be sent.
func (s *markedStates) addValidSignatures(k *markedState, more signatures) error {
	s.mu.Lock()
	all := maps.Clone(k.signed)
	counts := k.hasMajority
	s.mu.Unlock()
	maps.Copy(all, more)
	if counts && len(more) == 0 {
		return nil
	}
	good, signers, err := s.verifySignatures(k.snap, k.text, all)
	if err != nil {
		return err
	}
	if err := s.recordAgreeingMembers(k.st.db, signers, good); err != nil {
		return err
	}
	for id := range more {
		if good[id] == nil {
			s.cfg.Logger.Warn("got a signature for a state that differs from this node's", "node", id, "entry", k.at.index)
		}
	}
	voters, signed := 0, 0
	for _, m := range membersOf(k.config) {
		if m.Voter {
			voters++
			if good[m.ID] != nil {
				signed++
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(k.signed, good)
	if k.hasMajority || k != s.newest || 2*signed <= voters {
		return nil
	}
	s.cfg.Logger.Info("most members have signed the state", "entry", k.at.index, "signed", signed, "voters", voters)
	k.hasMajority = true
	if s.signed != nil {
		s.releaseLocked(s.signed)
	}
	s.signed, s.signedIndex = k, k.at.index
	close(s.signedChanged)
	s.signedChanged = make(chan struct{})
	return nil
}

// agreedPrefix begins the keys of the members that have signed a state which this node had too. A new member may have got a
// false state from a lying leader: until it has agreed, its signature doesn't count here.
const agreedPrefix = "z/agreed/"

// recordAgreeingMembers stores who agrees with this node. The first time, it has no reason to doubt the members that there are.
func (s *markedStates) recordAgreeingMembers(db *pebble.DB, members []string, good signatures) error {
	if !slices.Contains(members, s.cfg.NodeID) {
		return nil
	}
	self, err := pebbles.Get(db, []byte(agreedPrefix+s.cfg.NodeID))
	if err != nil {
		return err
	}
	for _, id := range members {
		if self == nil || good[id] != nil {
			err = errors.Join(err, db.Set([]byte(agreedPrefix+id), []byte{1}, pebble.NoSync))
		}
	}
	return err
}

// dropSignersNotYetAgreed takes out the signatures of members that have yet to agree with this node.
func (s *markedStates) dropSignersNotYetAgreed(own pebble.Reader, good signatures) error {
	self, err := pebbles.Get(own, []byte(agreedPrefix+s.cfg.NodeID))
	if err != nil || self == nil {
		return err
	}
	for id := range good {
		agreed, err := pebbles.Get(own, []byte(agreedPrefix+id))
		if err != nil {
			return err
		}
		if agreed == nil {
			delete(good, id)
		}
	}
	return nil
}

// verifySignatures returns the signatures that are good by the members that a state has, and these members.
func (s *markedStates) verifySignatures(src pebble.Reader, text []byte, all signatures) (good signatures, members []string, err error) {
	who, err := s.signers.StateSigners(&stateReader{src: src})
	if err != nil {
		return nil, nil, fmt.Errorf("reading which members may sign snapshots: %w", err)
	}
	good = signatures{}
	for id, isGood := range who {
		if signature := all[id]; signature != nil && isGood(text, signature) {
			good[id] = signature
		}
	}
	return good, slices.Sorted(maps.Keys(who)), nil
}

// checkIncomingState refuses a state that came from another node, unless most members have signed it. own is this node's state, and
// says who they are. A node that is no member there yet has to go by the state that came: then most of the others have
// signed it.
//
// A node without a vote doesn't count itself: it can't have signed a state that it lacks. For its first state, it doesn't count other
// new nodes either. Otherwise a join to a cluster of one could wait for ever. Later it counts them, because they may have got their
// votes meanwhile.
func (s *markedStates) checkIncomingState(own pebble.Reader, came *pebble.DB, h streamHeader, config raft.Configuration) error {
	if s.signers == nil {
		return nil
	}
	if err := s.signers.Fits(&stateReader{src: came}); err != nil {
		return fmt.Errorf("%w: %w", errSnapshot, err)
	}
	// Raft would drop all entries after it. No honest leader sends what its log leads on from.
	var l raft.Log
	if s.r.store.GetLog(h.at.index, &l) == nil && l.Term == h.at.term {
		return fmt.Errorf("%w: this node's log has entry %d already", errSnapshot, h.at.index)
	}
	var all signatures
	if err := cbor.Unmarshal(h.signatures, &all); err != nil {
		return fmt.Errorf("%w: reading its signatures: %v", errSnapshot, err)
	}
	text := stateTextToSign(s.cfg.TrustDomain, h.at, h.sum)
	good, members, err := s.verifySignatures(own, text, all)
	if err != nil {
		return err
	}
	votes := func(c raft.Configuration, id string) bool {
		return slices.ContainsFunc(c.Servers, func(m raft.Server) bool { return string(m.ID) == id && m.Suffrage == raft.Voter })
	}
	self := s.cfg.NodeID
	if !slices.Contains(members, self) {
		if good, members, err = s.verifySignatures(came, text, all); err != nil {
			return err
		}
		members = slices.DeleteFunc(members, func(id string) bool { return id == self || good[id] == nil && !votes(config, id) })
	} else if err := s.dropSignersNotYetAgreed(own, good); err != nil {
		return err
	} else if !votes(s.r.latestConfiguration(), self) {
		members = slices.DeleteFunc(members, func(id string) bool { return id == self })
	}
	if 2*len(good) <= len(members) {
		return fmt.Errorf("%w: of the members %v, only %v have signed it", errSnapshot, members, slices.Sorted(maps.Keys(good)))
	}
	return nil
}

// fetchSignatures gets the signatures that another member has of a state.
func (s *markedStates) fetchSignatures(ctx context.Context, m Member, at position) (all signatures, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.rpcTimeout())
	defer cancel()
	body, err := s.r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindSignatures, at.encode())
	if err == nil {
		err = cbor.Unmarshal(body, &all)
	}
	return all, err
}

func (r *Raft) handleSignaturesRequest(payload []byte) ([]byte, error) {
	s := r.fsm.states
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.open {
		if string(k.at.encode()) == string(payload) {
			return cbor.Marshal(k.signed)
		}
	}
	return nil, fmt.Errorf("%w: this node doesn't have the snapshot whose signatures were requested", ErrNoEffect)
}

package node

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"maps"
	"path"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// keyUseTimeout is how long an operator's first request of a day waits until its key's use is recorded.
const keyUseTimeout = time.Second

// sessionQueue has the sessions that the cluster has yet to record, at most one for each operator.
type sessionQueue struct {
	mu         sync.Mutex
	byOperator map[string]*machine.OperatorSession
}

// put adds a session, and reports whether one of its operator was waiting already.
func (q *sessionQueue) put(session *machine.OperatorSession) (wasWaiting bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byOperator == nil {
		q.byOperator = map[string]*machine.OperatorSession{}
	}

	wasWaiting = q.byOperator[session.Operator] != nil
	q.byOperator[session.Operator] = session
	return wasWaiting
}

func (q *sessionQueue) list() map[string]*machine.OperatorSession {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.byOperator)
}

func (q *sessionQueue) remove(session *machine.OperatorSession) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byOperator[session.Operator] == session {
		delete(q.byOperator, session.Operator)
	}
}

// RecordKeyUse tells the cluster that an operator has used their key, at most once a day. leaf is the certificate by
// which Identify has found the caller.
//
// It waits briefly, so that an operator's own status doesn't warn of the key that has asked for it. It never fails a
// request: without a quorum, the use is recorded later.
func (n *Node) RecordKeyUse(ctx context.Context, c Caller, leaf *x509.Certificate) {
	if c.Role != Operator || len(leaf.URIs) != 1 || leaf.URIs[0].Scheme != sessionScheme {
		return
	}
	signature, err := base64.RawURLEncoding.DecodeString(leaf.URIs[0].Opaque)
	if err != nil {
		return
	}

	session := &machine.OperatorSession{
		Operator: path.Base(c.Identity), Key: sha256.Sum256(leaf.RawSubjectPublicKeyInfo),
		Until: account.Time(leaf.NotAfter.UnixMilli()), Signature: signature,
	}
	if isNews, err := n.isSessionNews(session); err != nil || !isNews {
		return
	}
	if wasWaiting := n.sessions.put(session); wasWaiting || !n.Members.HearsLeader() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, keyUseTimeout)
	defer cancel()
	_ = n.commitSession(ctx, session) // commitWaitingSessions tries again, and reports errors
}

func (n *Node) isSessionNews(session *machine.OperatorSession) (bool, error) {
	return View(n, func(s machine.State) (bool, error) { return s.IsSessionNews(session, n.Time()) })
}

// commitWaitingSessions records the sessions that couldn't be recorded during their requests.
func (n *Node) commitWaitingSessions(ctx context.Context) error {
	for _, session := range n.sessions.list() {
		if err := n.commitSession(ctx, session); err != nil {
			return err
		}
	}
	return nil
}

// commitSession records a session unless another node has been faster, and takes it out of the queue.
func (n *Node) commitSession(ctx context.Context, session *machine.OperatorSession) error {
	isNews, err := n.isSessionNews(session)
	if err == nil && isNews {
		err = n.commitReport(ctx, machine.ReportCommand{Session: session})
	}
	if err != nil {
		return err
	}

	n.sessions.remove(session)
	return nil
}

// commitReport commits a report, and waits until this node's state has it.
func (n *Node) commitReport(ctx context.Context, report machine.ReportCommand) error {
	if err := n.OnTime(); err != nil {
		return err
	}

	report.Time, report.Node = n.Time(), n.NodeID
	committed, err := n.proposeEncoded(ctx, report.Encode())
	if err != nil {
		return err
	}
	return translateEngineError(n.Engine.WaitApplied(ctx, committed.Position))
}

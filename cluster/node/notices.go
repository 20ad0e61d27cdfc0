package node

import (
	"context"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// Notice is a notice with what only its receiver may see.
type Notice struct {
	account.Notice
	// Secret has the digits of the code to send, or the token of the link that turns protection off or stops something.
	// Nil: there is none.
	Secret *hsm.Secret
	// CodeDomain is the domain to which text messages bind their code. Empty: none.
	CodeDomain string
}

// buildNoticeBody is the body of a notice; nil if nobody needs it any more. A code is computed here, when it is delivered,
// and is kept nowhere. The log has had the entry since somebody asked for the code.
func (n *Node) buildNoticeBody(ctx context.Context, tenant string, notice account.Notice) ([]byte, error) {
	if notice.HasExpired(n.Time()) {
		return nil, nil
	}
	state, err := n.Account(tenant, notice.Account)
	if err != nil {
		return nil, err
	}
	policy, err := n.Policy(tenant)
	if err != nil {
		return nil, err
	}
	if notice.Kind == account.NoticeSend && !isCodeStillValid(policy, state, notice, n.Time()) { // first: its number may never open
		return nil, nil
	}
	if notice.Number != "" {
		if notice.Number, err = n.decryptPhoneNumber(ctx, tenant, &notice, state.Phone(notice.Phone)); err != nil {
			return nil, err
		}
	}
	told := Notice{Notice: notice, CodeDomain: policy.CodeDomain}
	switch {
	case notice.Kind == account.NoticeSend:
		told.Secret, err = n.computeNoticeCode(ctx, tenant, notice, &state.KeyVersions)
	case state.LinkWorks(policy, notice.Link, n.Time()):
		told.Secret, err = n.LinkToken(ctx, tenant, notice.Account, notice.Link)
	}
	if err != nil {
		return nil, err
	}
	if told.Secret != nil {
		defer told.Secret.Destroy()
	}
	return n.Body(told)
}

// indexNotices has the index of notices made where there is none: in outboxes of an earlier release, and in new ones.
func (n *Node) indexNotices(ctx context.Context) error {
	if !n.isLeader() {
		return nil
	}
	tenants, err := View(n, func(r machine.State) (tenants []string, err error) {
		err = r.Outboxes(func(tenant string, o machine.Outbox) {
			if !o.Indexed {
				tenants = append(tenants, tenant)
			}
		})
		return tenants, err
	})
	for _, tenant := range tenants {
		cmd := machine.NoticeCommand{Time: n.Time(), Node: n.NodeID, Index: &machine.IndexNotices{Tenant: tenant}}
		if _, err := n.proposeEncoded(ctx, cmd.Encode()); err != nil {
			return err
		}
	}
	return err
}

// computeNoticeCode computes the code that a notice asks the gateway to send.
func (n *Node) computeNoticeCode(ctx context.Context, tenant string, notice account.Notice, versions *account.KeyVersions) (*hsm.Secret, error) {
	code := SentCode(account.CodeMessage(
		tenant, notice.Account, notice.SignIn+notice.Recovery, account.PhoneChannel(notice.Phone), notice.N))
	code.Version = versions.OfCode(notice.N)
	if notice.TwoStep {
		code = StepCode(account.StepMessage(tenant, notice.Account, notice.Phone, notice.N))
		code.Version = versions.OfStepCode(notice.N)
	}
	if err := n.requireKeySet(ctx, code.Version); err != nil {
		return nil, err
	}
	digits, err := n.Pool.TextSent(ctx, code)
	if err != nil {
		return nil, ModuleError("computing a code to send", err)
	}
	return digits, nil
}

// SentCode is the code of an account.CodeMessage, for the module. Set its Version from the account.KeyVersions.
func SentCode(message []byte) hsm.SentCode {
	return hsm.SentCode{Message: message, Digits: account.CodeDigits}
}

// StepCode is the code of an account.StepMessage, for the module.
func StepCode(message []byte) hsm.SentCode {
	return hsm.SentCode{Message: message, Digits: otp.ShortDigits}
}

// isCodeStillValid reports whether the code of a notice would still be right.
func isCodeStillValid(p account.Policy, state *account.State, n account.Notice, now account.Time) bool {
	if state == nil {
		return false
	}
	if n.TwoStep {
		live, phone := state.LiveStepCode(now)
		return live == n.N && phone == n.Phone
	}
	if n.Recovery != "" {
		return state.Access.Recovery.ID == n.Recovery && state.LiveRecoveryCode(p, now) == n.N
	}
	if n.SignIn == "" {
		return state.LivePhoneCode(p, n.Phone, now) == n.N
	}
	x := state.SignIn(n.SignIn)
	return x != nil && x.Open(now) && x.Code(account.PhoneChannel(n.Phone)) == n.N
}

// NoticeEvent is a notice in the stream of a front-end.
type NoticeEvent struct {
	Number uint64 // of the tenant's notices; a stream continues after it
	Kind   account.NoticeKind
	Body   []byte // of Config.Body
}

// NoticesAfter returns the number of the first notice of a stream that resumes after the given number. If that is negative, the
// stream begins with the next notice that is written. missed says that some notices of the stream are no longer kept.
func (n *Node) NoticesAfter(ctx context.Context, tenant string, number int64) (next uint64, missed bool, err error) {
	if err := n.Sync(ctx); err != nil {
		return 0, false, err
	}
	outbox, err := View(n, func(r machine.State) (machine.Outbox, error) { return r.Outbox(tenant) })
	if err != nil {
		return 0, false, err
	}
	next = outbox.Next + 1
	if number < 0 || uint64(number)+1 >= next {
		return next, number >= 0 && uint64(number)+1 > next, nil // the cluster went on from a backup, and has lost some
	}
	oldest := max(next, machine.KeepNotices+1) - machine.KeepNotices
	next = uint64(number) + 1
	return next, next < oldest, nil
}

// maxStreamedNotices is how many notices are read at a time.
const maxStreamedNotices = 100

// NoticesFrom reads the next notices of a tenant from a number on, and the number after them. Codes and messages that a
// gateway sends are never among them.
func (n *Node) NoticesFrom(tenant string, from uint64) ([]NoticeEvent, uint64, error) {
	var events []NoticeEvent
	next := from
	list, err := View(n, func(r machine.State) ([]machine.Numbered, error) {
		outbox, err := r.Outbox(tenant)
		if err != nil {
			return nil, err
		}
		next = max(next, outbox.Next+1)
		return r.Notices(tenant, from, maxStreamedNotices)
	})
	if err != nil {
		return nil, from, err
	}
	if len(list) == maxStreamedNotices {
		next = list[maxStreamedNotices-1].Number + 1
	}
	for _, notice := range list {
		// Without the token of a link: each client of the tenant may read all notices that are kept.
		body, err := n.Body(Notice{Notice: notice.Notice})
		if err != nil {
			return nil, from, err
		}
		events = append(events, NoticeEvent{Number: notice.Number, Kind: notice.Notice.Kind, Body: body})
	}
	return events, next, nil
}

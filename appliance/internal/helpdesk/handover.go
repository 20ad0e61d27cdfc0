package helpdesk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/letters"
)

// handover is the link or the pass that a proposal gives. The cluster has only its hash, and the desk stores nothing. So it is derived
// from the desk's secret and these fields, and any desk finds it again by trying the seconds around the proposal's opening.
//
// The address is among the fields. So neither a node nor a later change in the directory can send the link to somebody else.
type handover struct {
	act                actName
	account, requester string
	address            string // to which it is mailed; empty: it is shown to the requester
	drawnAt            time.Time
}

const (
	passCodes = 10
	// maxClockSkew is how far the desk's clock may be from that of the nodes.
	maxClockSkew = 10 * time.Minute
)

func hasHandover(q *wire.Resets) bool { return q != nil && !q.Unlock && !q.Resume && !q.Remove }

// deriveStream returns bytes that only desks can compute. Links that are under way depend on them: never change it.
func (d *Desk) deriveStream(purpose string, fields ...string) *sha3.SHAKE {
	stream := sha3.NewSHAKE256()
	fmt.Fprintf(stream, "strongroom/helpdesk/v1 %+q %+q %+q %+q", d.Secret.Reveal(), d.tenant, purpose, fields)
	return stream
}

// deriveSecret returns the token of a link or the first codes of a pass, with the hashes that the cluster gets.
func (d *Desk) deriveSecret(h handover, codes int) (secret wire.Secret, hashes [][]byte) {
	stream := d.deriveStream("handover", string(h.act), h.account, h.requester, h.address, strconv.FormatInt(h.drawnAt.Unix(), 10))
	if h.act == actPass {
		secret, hashes, _ = typed.NewPass(stream, h.account, codes) // the stream never fails
		return secret, hashes
	}
	random := make([]byte, 16)
	_, _ = stream.Read(random)
	token := hex.EncodeToString(random)
	hash := sha256.Sum256([]byte(token))
	return wire.NewSecret(token), [][]byte{hash[:]}
}

func (d *Desk) putHashes(h handover, into *wire.Reset) {
	if _, hashes := d.deriveSecret(h, passCodes); h.act == actPass {
		into.PassCodes = hashes
	} else {
		into.InvitationSHA256 = hashes[0]
	}
}

func (d *Desk) deriveLink(h handover) letters.Link {
	token, _ := d.deriveSecret(h, 0)
	return letters.Link{Account: h.account, Token: token}
}

func (d *Desk) derivePass(h handover) []string {
	codes, _ := d.deriveSecret(h, passCodes)
	return strings.Fields(codes.Reveal())
}

// recoverHandover finds the handover of a proposal of a desk, which is either shown or mailed to this address.
func (d *Desk) recoverHandover(p *wire.Proposal, address string) (handover, bool) {
	if !hasHandover(p.Resets) || p.RequestedBy == "" || len(p.Resets.Accounts) != 1 {
		return handover{}, false
	}
	reset := p.Resets.Accounts[0]
	want := reset.InvitationSHA256
	if len(reset.PassCodes) > 0 {
		want = reset.PassCodes[0]
	}
	h := handover{act: nameOfProposal(p.Resets), account: reset.Account, requester: p.RequestedBy}
	for skew := time.Duration(0); skew <= maxClockSkew; skew += time.Second {
		for _, h.drawnAt = range []time.Time{p.OpenedAt.Add(-skew), p.OpenedAt.Add(skew)} {
			for _, h.address = range []string{"", address} {
				if _, hashes := d.deriveSecret(h, 1); bytes.Equal(hashes[0], want) {
					return h, true
				}
			}
		}
	}
	return handover{}, false
}

// issued is a handover that officers have approved, and that the account still has.
type issued struct {
	handover
	owner                          subject
	proposal                       string
	ApprovedAt, ReadyAt, ExpiresAt time.Time
	isSuspended                    bool // the account is, so the handover doesn't work yet
}

// findIssued returns nil if the proposal has no handover that works: it isn't done, or it was used, suspended,
// stopped or replaced.
func (d *Desk) findIssued(ctx context.Context, p *wire.Proposal, c caseFile) (*issued, error) {
	if p.State != stateDone || c.policy.Officers == nil {
		return nil, nil
	}
	h, isFound := d.recoverHandover(p, c.mailAddress())
	if !isFound {
		return nil, nil
	}
	x := &issued{handover: h, owner: c.subject, proposal: p.ID, isSuspended: !c.Account.SuspendedAt.IsZero()}
	pass := slices.IndexFunc(c.Account.Credentials, func(k wire.Credential) bool { return k.Kind == wire.KindTemporaryPass })
	switch i := c.Account.Invitation; {
	case h.act == actPass && pass >= 0 && !credential.IsSuspended(c.Account.Credentials[pass]):
		k := c.Account.Credentials[pass]
		x.ApprovedAt, x.ReadyAt, x.ExpiresAt = k.AddedAt, k.ReadyAt, k.ExpiresAt
	case i != nil && (h.act == actInvite && i.Additional || h.act == actReset && i.Reset && !i.Additional):
		x.ApprovedAt, x.ReadyAt, x.ExpiresAt = i.ReadyAt.Add(-time.Duration(c.policy.Officers.WaitMinutes)*time.Minute), i.ReadyAt, i.ExpiresAt
	default:
		return nil, nil
	}
	all, err := d.listProposals(ctx)
	isReplaced := slices.ContainsFunc(all, func(later wire.Proposal) bool {
		return later.State == stateDone && later.OpenedAt.After(p.OpenedAt) && nameOfProposal(later.Resets) == h.act && isAbout(&later, h.account)
	})
	if err != nil || isReplaced {
		return nil, err
	}
	return x, nil
}

package helpdesk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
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

// findIssued returns nil if the proposal has no handover that works: it isn't done, or its link was used, stopped or replaced.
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
	case h.act == actPass && pass >= 0:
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

// canBeShownTo reports whether the handover is for this member of staff to see. Only its ticket knows whether they have seen it.
func (x *issued) canBeShownTo(staff *session) bool {
	return x != nil && x.address == "" && x.requester == staff.Account && time.Since(x.ApprovedAt) < ticketLife
}

var errNothingToShow = refusal{http.StatusGone, "There is nothing to show. A link or a pass is shown once, to whoever has asked for it, within a " +
	"day of the last approval. If it is lost, ask for a new one."}

// showHandoverOnce spends a ticket first, so no desk shows it again.
func (d *Desk) showHandoverOnce(v visit) error {
	page, err := d.prepareProposalPage(v)
	if err != nil {
		return err
	}
	if !page.CanShow {
		return errNothingToShow
	}
	x := page.Issued
	answer, err := d.Keys.Verifier.Verify(v.context(), x.account, wire.Verification{Ticket: d.makeTicket("show "+x.proposal, x.ApprovedAt)})
	if err != nil {
		return err
	}
	if answer.Outcome != wire.Done {
		return errNothingToShow
	}
	d.Log.Info("shown once", "to", v.staff.Login, "login", x.owner.Login(), "act", string(x.act), "proposal", x.proposal)
	data := map[string]any{"Owner": x.owner, "Issued": x, "IsSuspended": x.isSuspended}
	if x.act == actPass {
		data["Codes"] = d.derivePass(x.handover)
	} else {
		data["Link"] = d.deriveLink(x.handover).Invitation(d.Portal.URL)
	}
	return d.renderPage(v, view{Page: "handover", Title: "For " + x.owner.Name(), Data: data})
}

// ticketLife is how long the cluster keeps a ticket, and so for how long a handover can be shown, and a mail is tried.
const ticketLife = 25 * time.Hour

// makeTicket names something that all desks together do once.
func (d *Desk) makeTicket(what string, issuedAt time.Time) *wire.Ticket {
	return &wire.Ticket{ID: d.deriveTicketID(what), IssuedAt: issuedAt, LongLived: true}
}

// deriveTicketID returns an id for a ticket or its holder, which only desks can compute.
func (d *Desk) deriveTicketID(what string) wire.Secret {
	id := make([]byte, 32)
	_, _ = d.deriveStream("ticket", what).Read(id) // it never fails
	return wire.NewSecret(hex.EncodeToString(id))
}

package helpdesk

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/mail"
)

// outbox mails open proposals to officers, and approved links and passes to their owners. It works from the cluster's list, so it also
// sees what was proposed or signed on the command line, at another desk, or before a restart.
type outbox struct {
	instance string // tells this desk from others, and stays the same after a restart
	wakeUps  chan struct{}
	// finished maps each completed task to the time when its record expires. Only SendMail uses it.
	finished map[string]time.Time
}

const outboxInterval = 30 * time.Second

func newOutbox(listen string) *outbox {
	host, _ := os.Hostname() // at worst, two desks send the same mail
	return &outbox{instance: host + " " + listen, wakeUps: make(chan struct{}, 1), finished: map[string]time.Time{}}
}

func (o *outbox) wake() {
	select {
	case o.wakeUps <- struct{}{}:
	default:
	}
}

// runUnlessFinished calls work until it has succeeded once for this key.
func (o *outbox) runUnlessFinished(key string, p *wire.Proposal, work func() error) error {
	if _, isFinished := o.finished[key]; isFinished {
		return nil
	}
	err := work()
	if errors.Is(err, errLeaseTaken) {
		return nil
	}
	if err == nil {
		o.finished[key] = p.ExpiresAt.Add(ticketLife)
	}
	return err
}

// SendMail runs the outbox until ctx ends.
func (d *Desk) SendMail(ctx context.Context) {
	for d.Mail != nil {
		if err := d.sendDueMail(ctx); err != nil && ctx.Err() == nil {
			d.Log.Error("not all mail is sent; will try again", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.outbox.wakeUps:
		case <-time.After(outboxInterval):
		}
	}
}

func (d *Desk) sendDueMail(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	now := time.Now()
	maps.DeleteFunc(d.outbox.finished, func(_ string, until time.Time) bool { return now.After(until) })
	all, err := d.listProposals(ctx)
	for _, p := range slices.Backward(all) {
		switch {
		case p.State == stateOpen:
			err = errors.Join(err, d.outbox.runUnlessFinished("officers "+p.ID, &p, func() error { return d.mailOfficers(ctx, &p) }))
		case p.State == stateDone && now.Before(p.ExpiresAt.Add(ticketLife)) && hasHandover(p.Resets) && p.RequestedBy != "":
			err = errors.Join(err, d.outbox.runUnlessFinished("owner "+p.ID, &p, func() error { return d.mailOwner(ctx, &p) }))
		}
	}
	return err
}

func (d *Desk) mailOfficers(ctx context.Context, p *wire.Proposal) error {
	policy, err := d.fetchPolicy(ctx)
	if err != nil || policy.Officers == nil {
		return err
	}
	addresses, ticketAccount := slices.Clone(d.OfficerAddresses), ""
	for _, o := range policy.Officers.List {
		if o.Account == "" || d.Directory == nil {
			continue
		}
		ticketAccount = o.Account
		if isOwnerOfProposal(o, p) || slices.Contains(p.ApprovedBy, o.Name) {
			continue
		}
		person, errOfOwner := d.findOwner(ctx, o.Account)
		switch {
		case errOfOwner == nil && person.Address != "":
			addresses = append(addresses, person.Address)
		case errOfOwner == nil, directory.RefusalOf(errOfOwner) != "", wire.ProblemName(errOfOwner) == "not-found":
			d.Log.Warn("an officer can't be mailed: they have left, or the directory has no address", "officer", o.Name)
		default:
			err = errors.Join(err, errOfOwner)
		}
	}
	if p.Resets != nil {
		ticketAccount = p.Resets.Accounts[0].Account
	}
	if ticketAccount == "" { // links to people, where no officer has an account: whoever proposes them tells the others
		return err
	}

	toOfficers := newOfficersMailing(p, ticketAccount)
	return d.sendUnlessSent(ctx, toOfficers, func() error {
		m := d.composeProposalMail(d.describeProposal(ctx, p))
		for _, m.To = range addresses {
			m.Key = "officer " + p.ID + " " + m.To
			send := func() error { return d.sendMessage(ctx, p, toOfficers, m) }
			err = errors.Join(err, d.outbox.runUnlessFinished(m.Key, p, send))
		}
		return err
	})
}

func (d *Desk) mailOwner(ctx context.Context, p *wire.Proposal) error {
	c, err := d.openCaseFile(ctx, "", p.Resets.Accounts[0].Account)
	if errors.Is(err, errNobody) {
		return nil
	} else if err != nil {
		return err
	}
	x, err := d.findIssued(ctx, p, c)
	if x == nil || x.address == "" || time.Since(x.ApprovedAt) > ticketLife {
		return err
	}

	return d.sendUnlessSent(ctx, x.newMailing(), func() error {
		return d.outbox.runUnlessFinished("handover "+p.ID, p, func() error {
			return d.sendMessage(ctx, p, x.newMailing(), d.composeHandoverMail(ctx, x))
		})
	})
}

// sendMessage returns an error if the message is worth another try.
func (d *Desk) sendMessage(ctx context.Context, p *wire.Proposal, of mailing, m mail.Message) error {
	err := d.Mail.Send(ctx, m)
	if rejection, isRejected := errors.AsType[mail.Rejection](err); isRejected && !rejection.Temporary {
		d.Log.Warn("a mail is refused for good", "proposal", p.ID, "error", err)
		return d.setMark(ctx, of.markOfRefusal())
	} else if err == nil {
		d.Log.Info("mailed", "proposal", p.ID, "subject", m.Subject)
	}
	return err
}

package machine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// The outbox keeps notices. A notice is written in the same step as the act that it is about, once for each way that it
// goes: pending, until it was delivered and a committed command says so; and, for the front-end's stream, in a ring of
// the newest.
//
// While maxPending notices are pending, acts that are nothing without their notice are refused. Other acts, such as the
// removal of a stolen device, must not be refused. Beyond twice as many, their notice takes the place of the oldest
// that is pending, which is counted as lost. Notices with a link are never dropped: with the link, the owner can stop
// what a thief has begun. outbox_signins.go has the lower limits for the notices of sign-ins.

// Destination is where a pending notice goes.
type Destination uint8

const (
	InvalidDestination Destination = iota
	ToFrontend
	ToGateway // codes and texts for phones
)

var destinationNames = [...]string{"invalid", "frontend", "gateway"}

func (d Destination) String() string {
	if int(d) >= len(destinationNames) {
		return destinationNames[InvalidDestination]
	}
	return destinationNames[d]
}

func (d Destination) check() error {
	if !slices.Contains(Destinations[:], d) {
		return fmt.Errorf("the destination %d for notices is unknown", d)
	}
	return nil
}

// ParseDestination is the reverse of String; an unknown name is InvalidDestination.
func ParseDestination(name string) Destination {
	for _, destination := range Destinations {
		if destination.String() == name {
			return destination
		}
	}
	return InvalidDestination
}

// Destinations lists every destination that a notice can have, in the order of the documentation.
var Destinations = [...]Destination{ToFrontend, ToGateway}

const (
	// maxPending is the number of pending notices, per tenant and destination, at which operations that depend on their
	// notice are refused.
	maxPending = 10_000
	// KeepNotices is how many of a tenant's latest notices are kept, so that an interrupted stream can resume.
	KeepNotices = 1_000
)

// Outbox has the counters of a tenant's queue of notices.
type Outbox struct {
	Next    uint64    `cbor:"1,keyasint"` // number of the next notice; the first is 1
	Waiting [3]uint32 `cbor:"2,keyasint"` // pending, by destination
	Lost    uint64    `cbor:"3,keyasint"` // pending ones that were dropped to make room
	// Indexed says that the notices of an account can be found without reading all.
	Indexed bool `cbor:"4,keyasint,omitempty"`
	// Dropped is the number of the last dropped notice, by destination. The search for the next one to drop starts
	// after it. Otherwise, each search would scan the tombstones of all dropped notices.
	Dropped [3]uint64 `cbor:"5,keyasint,omitzero"`
}

// Numbered is a notice and its number among those of its tenant.
type Numbered struct {
	Number uint64         `cbor:"1,keyasint"`
	Notice account.Notice `cbor:"2,keyasint"`
}

func noticePrefixOf(tenant string) string { return noticePrefix + tenant + "\x00" }

func noticeKey(tenant string, number uint64) []byte {
	return fmt.Appendf(nil, "%s%016x", noticePrefixOf(tenant), number)
}

func pendingKey(tenant string, destination Destination, number uint64) []byte {
	return fmt.Appendf(nil, "%s%016x", pendingPrefixOf(tenant, destination), number)
}

func pendingPrefixOf(tenant string, destination Destination) string {
	return pendingPrefix + tenant + "\x00" + destination.String() + "/"
}

// Outbox returns the counters of a tenant's outbox.
func (s State) Outbox(tenant string) (Outbox, error) { return readOrZero[Outbox](s, headPrefix+tenant) }

// Outboxes gives the outboxes of all tenants to fn.
func (s State) Outboxes(fn func(tenant string, o Outbox)) error {
	return scanRecords(s, headPrefix, fn)
}

// Pending gives the pending notices of all tenants to fn, those of one tenant and destination oldest first. When fn
// returns false, the next tenant or destination follows.
func (s State) Pending(fn func(tenant string, d Destination, n Numbered) bool) error {
	for next := []byte(pendingPrefix); next != nil; {
		from := next
		next = nil
		err := scanWhile(s, pendingPrefix, from, func(rest string, notice Numbered) bool {
			tenant, rest, _ := strings.Cut(rest, "\x00")
			name, _, _ := strings.Cut(rest, "/")
			destination := ParseDestination(name)
			if fn(tenant, destination, notice) {
				return true
			}
			next = []byte(pendingPrefixOf(tenant, destination) + "\xff") // after all numbers
			return false
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// OldestPending reads the notice that has waited longest; the zero value when none waits.
func (s State) OldestPending(tenant string, destination Destination) (Numbered, error) {
	return s.firstPending(tenant, destination, 0, func(*account.Notice) bool { return true })
}

// firstPending returns the first pending notice that wanted accepts, starting at the number from, or the zero value if
// there is none.
func (s State) firstPending(
	tenant string, destination Destination, from uint64, wanted func(*account.Notice) bool,
) (first Numbered, err error) {
	prefix := pendingPrefixOf(tenant, destination)
	err = scanWhile(s, prefix, pendingKey(tenant, destination, from), func(_ string, notice Numbered) bool {
		if wanted(&notice.Notice) {
			first = notice
		}
		return first.Number == 0
	})
	return first, err
}

// Notices returns the notices kept for a tenant's stream, starting at the number from. most limits how many.
func (s State) Notices(tenant string, from uint64, most int) (list []Numbered, err error) {
	err = scanWhile(s, noticePrefixOf(tenant), noticeKey(tenant, from), func(_ string, notice Numbered) bool {
		list = append(list, notice)
		return len(list) < most
	})
	return list, err
}

// setOutboxFlags sets Policy.NoticesFull and Policy.Gateway, if the command's decision depends on them.
func (s State) setOutboxFlags(cmd *account.Command, policy *account.Policy) error {
	act := cmd.RecoveryAct
	tells := cmd.StartRecovery != nil || act != nil && act.Act == account.RecoveryClaim ||
		cmd.Delete != nil || cmd.Remove != nil || cmd.RemoveFactors != nil || cmd.TurnOff != nil // which may begin a wait
	if cmd.Protecting() != nil { // its notice has the link that turns protection off
		var err error
		if tells, err = s.AtLeast(levelLinksAreNeverLost); err != nil {
			return err
		}
	}

	sends := cmd.Send != nil || cmd.SendPhone != nil || cmd.SendTwoStep != nil ||
		act != nil && act.Act == account.RecoverySend || cmd.EditPhone != nil && cmd.EditPhone.Remove
	if cmd.Begin == nil && !sends && !tells {
		return nil
	}
	head, err := s.Outbox(cmd.Tenant)
	if err != nil {
		return err
	}
	if tells {
		policy.NoticesFull = head.Waiting[ToFrontend] >= maxPending || head.Waiting[ToGateway] >= maxPending
		return nil
	}

	to := ToGateway
	if cmd.Begin != nil {
		to = ToFrontend
	} else if _, policy.Gateway, err = s.Webhook(cmd.Tenant, ToGateway); err != nil {
		return err
	}
	policy.NoticesFull = head.Waiting[to] >= maxPending
	return nil
}

// prepareNotices returns a function that writes the notices of a decision. All reads come before the step's writes.
func prepareNotices(tx Tx, tenant string, notices []account.Notice) (write func(), err error) {
	if len(notices) == 0 {
		return func() {}, nil
	}
	head, err := State{tx}.Outbox(tenant)
	if err != nil {
		return nil, err
	}

	var configured [len(destinationNames)]bool
	for _, destination := range Destinations {
		if _, configured[destination], err = (State{tx}).Webhook(tenant, destination); err != nil {
			return nil, err
		}
	}

	keepsLinks, err := State{tx}.AtLeast(levelLinksAreNeverLost)
	if err != nil {
		return nil, err
	}
	droppable := func(n *account.Notice) bool { return !keepsLinks || len(n.Link) == 0 }
	var drop []noticeRecord
	var outdated []noticeRecord // for each notice, the one that leaves the ring
	isQueued := make([]bool, len(notices))
	for i, notice := range notices {
		hasRoom, err := head.hasRoomFor(tx, tenant, &notice)
		if err != nil {
			return nil, err
		}

		destination := destinationOf(notice.Kind)
		if isQueued[i] = configured[destination] && hasRoom; isQueued[i] {
			if head.Waiting[destination] >= 2*maxPending {
				first, err := State{tx}.firstPending(tenant, destination, head.Dropped[destination]+1, droppable)
				if err != nil {
					return nil, err
				}
				if first.Number > 0 {
					drop = append(drop, noticeRecord{
						pendingKey(tenant, destination, first.Number), first.Notice.Account,
					})
					head.Dropped[destination] = first.Number
					head.Waiting[destination]--
					head.Lost++
				}
			}
			head.Waiting[destination]++
		}
		if next := head.Next + uint64(i) + 1; next > KeepNotices {
			record, err := State{tx}.readNoticeRecord(noticeKey(tenant, next-KeepNotices))
			if err != nil {
				return nil, err
			}
			outdated = append(outdated, record)
		}
	}

	return func() {
		for _, record := range drop {
			head.deleteNotice(tx, tenant, record)
		}
		for i, notice := range notices {
			head.Next++
			encoded := Encode(Numbered{Number: head.Next, Notice: notice})
			destination := destinationOf(notice.Kind)
			if isQueued[i] {
				head.setNotice(tx, tenant,
					noticeRecord{pendingKey(tenant, destination, head.Next), notice.Account}, encoded)
			}
			if destination == ToFrontend {
				head.setNotice(tx, tenant, noticeRecord{noticeKey(tenant, head.Next), notice.Account}, encoded)
			}
			if head.Next > KeepNotices {
				head.deleteNotice(tx, tenant, outdated[0])
				outdated = outdated[1:]
			}
		}
		tx.Set([]byte(headPrefix+tenant), Encode(head))
	}, nil
}

// prepareNoticeErasure returns a function that deletes an account's notices, including pending ones. A notice has the
// account's name and the same time as a log entry, so it would link the key-usage log to a person after the account is
// erased.
func prepareNoticeErasure(tx Tx, tenant, name string) (erase func(), err error) {
	head, err := State{tx}.Outbox(tenant)
	if err != nil {
		return nil, err
	}
	drop, err := head.noticeRecordsOf(tx, tenant, name)
	if err != nil {
		return nil, fmt.Errorf("finding an account's notices: %w", err)
	}
	for _, destination := range Destinations {
		for _, record := range drop {
			if bytes.HasPrefix(record.key, []byte(pendingPrefixOf(tenant, destination))) {
				head.Waiting[destination]--
			}
		}
	}
	return func() {
		for _, record := range drop {
			head.deleteNotice(tx, tenant, record)
		}
		if len(drop) > 0 {
			tx.Set([]byte(headPrefix+tenant), Encode(head))
		}
	}, nil
}

func destinationOf(kind account.NoticeKind) Destination {
	if kind.Gateway() {
		return ToGateway
	}
	return ToFrontend
}

// NoticeCommand is a command about the outbox. Exactly one pointer is set. It leaves no entry: no key is used by it.
type NoticeCommand struct {
	Time account.Time `cbor:"1,keyasint"`
	Node string       `cbor:"2,keyasint"`

	Delivered *Delivered    `cbor:"10,keyasint,omitempty"`
	Index     *IndexNotices `cbor:"11,keyasint,omitempty"`
}

// Encode serialises the command for the engine to replicate.
func (c *NoticeCommand) Encode() []byte { return encode(aboutNotices, c) }

// Delivered removes pending notices from the outbox, because they were delivered or are obsolete.
type Delivered struct {
	Tenant      string      `cbor:"1,keyasint"`
	Destination Destination `cbor:"2,keyasint"`
	Numbers     []uint64    `cbor:"3,keyasint"`
}

func (c *NoticeCommand) origin() (node string, at account.Time) { return c.Node, c.Time }

func (c *NoticeCommand) check() error {
	if c.Index != nil {
		return nil
	}
	if c.Delivered == nil {
		return errKind
	}
	return c.Delivered.Destination.check()
}

func (c *NoticeCommand) apply(_ *Machine, tx Tx) (Applied, error) {
	if err := c.check(); err != nil {
		return Applied{}, err
	}
	if c.Index != nil {
		return c.Index.apply(tx)
	}
	delivered := c.Delivered
	head, err := State{tx}.Outbox(delivered.Tenant)
	if err != nil || head.Next == 0 { // there is none
		return Applied{}, err
	}
	for _, number := range delivered.Numbers {
		record, err := State{tx}.readNoticeRecord(pendingKey(delivered.Tenant, delivered.Destination, number))
		if err != nil {
			return Applied{}, err
		}
		if record.account != "" { // another leader may have said so before
			head.deleteNotice(tx, delivered.Tenant, record)
			head.Waiting[delivered.Destination]--
		}
	}
	tx.Set([]byte(headPrefix+delivered.Tenant), Encode(head))
	return Applied{}, nil
}

package revocation

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/otp"
)

// List is what a restore suspends again. Operators sign the hash of its Text, which shows all that has an effect.
type List struct {
	Items []Item `cbor:"1,keyasint,omitempty"`
	// Unresolved has sentences about what operators have to do or check themselves.
	Unresolved []string `cbor:"2,keyasint,omitempty"`
	// Checkpoint is the text of the export's newest checkpoint.
	Checkpoint string `cbor:"3,keyasint,omitempty"`
}

// Item is one suspension, or one HOTP token whose codes are skipped. It is about a client, or else about a tenant, an
// account of that tenant, or a credential of that account.
type Item struct {
	Cause Cause `cbor:"1,keyasint"`

	Client     string `cbor:"2,keyasint,omitempty"` // SPIFFE ID
	Tenant     string `cbor:"3,keyasint,omitempty"`
	Account    string `cbor:"4,keyasint,omitempty"`
	Credential string `cbor:"5,keyasint,omitempty"`

	// IsByDirectory is true for the suspension that the directory sync lifts when the user is back.
	IsByDirectory bool `cbor:"6,keyasint,omitempty"`
	// HasLostSuccessor is true if the client was admitted with another key, which the backup lacks.
	HasLostSuccessor bool `cbor:"7,keyasint,omitempty"`
	// LeavesNoFactor is true if the credential's owner can't sign in afterwards.
	LeavesNoFactor bool `cbor:"10,keyasint,omitempty"`
	// SkipFrom and SkipThrough are the counters of an HOTP token that may have been used. The token isn't suspended.
	SkipFrom    otp.Step `cbor:"8,keyasint,omitempty"`
	SkipThrough otp.Step `cbor:"9,keyasint,omitempty"`
}

// Cause is the log entry that has led to an item.
type Cause struct {
	Index     int64  `cbor:"1,keyasint"`
	Time      int64  `cbor:"2,keyasint"` // Unix milliseconds
	Operation string `cbor:"3,keyasint"`
	// Requester is as in account.Requester.Client. It decides who can lift the suspension.
	Requester string `cbor:"4,keyasint,omitempty"`
}

// MaxListSize bounds an encoded list, in bytes. That is about 15,000 items.
const MaxListSize = 3 << 19

// DecodeList reads a list that machine.Encode has written. Without any bytes, there is none.
func DecodeList(encoded []byte) (list *List, err error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	err = machine.Decode(encoded, &list)
	return list, err
}

// Text returns the list for operators to read. It is ASCII, and the same for equal lists.
func (l *List) Text() string {
	var text strings.Builder
	fmt.Fprintf(&text, "revocations to repeat: %d\n", len(l.Items))
	for _, item := range l.Items {
		fmt.Fprintf(&text, "  entry %d: %s (%s)\n", item.Cause.Index, item.describeEffect(), item.Cause.describe())
	}

	for _, sentence := range l.Unresolved {
		fmt.Fprintf(&text, "not repeated: %s\n", sentence)
	}
	return text.String()
}

func (i *Item) describeEffect() string {
	owner := fmt.Sprintf("the account %+q of the tenant %+q", i.Account, i.Tenant)
	switch {
	case i.HasLostSuccessor:
		return fmt.Sprintf("suspend the client %+q. Its successor is lost: admit that key again", i.Client)
	case i.Client != "":
		return fmt.Sprintf("suspend the client %+q", i.Client)
	case i.Account == "":
		return fmt.Sprintf("suspend the tenant %+q", i.Tenant)
	case i.SkipThrough != 0:
		return fmt.Sprintf("skip the counters %d to %d of the HOTP token %+q of %s. Its owner needs up to %d presses",
			i.SkipFrom, i.SkipThrough, i.Credential, owner, i.SkipThrough-i.SkipFrom+1)
	case i.LeavesNoFactor:
		return fmt.Sprintf("suspend the credential %+q of %s, which then needs a reset", i.Credential, owner)
	case i.Credential != "":
		return fmt.Sprintf("suspend the credential %+q of %s", i.Credential, owner)
	case i.IsByDirectory:
		return "suspend " + owner + ", until the directory has its user again"
	}
	return "suspend " + owner
}

func (c Cause) isByStaff() bool { return account.Requester{Client: c.Requester}.IsStaff() }

func (c Cause) describe() string {
	text := fmt.Sprintf("%+q at %s", audit.DescribeOperation(c.Operation).Words, formatTime(c.Time))
	if c.Requester == "" {
		return text
	}
	return fmt.Sprintf("%s by %+q", text, c.Requester)
}

func formatTime(unixMilli int64) string { return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339) }

// Summarise returns the part of a restore's act that stands for the list, or nil if there is no list.
func (l *List) Summarise() *machine.Revocations {
	if l == nil {
		return nil
	}

	summary := &machine.Revocations{List: sha256.Sum256([]byte(l.Text())), Count: len(l.Items)}
	for _, item := range l.Items {
		switch {
		case item.Client != "":
			summary.Clients = append(summary.Clients, item.Client)
		case item.Account == "":
			summary.Tenants = append(summary.Tenants, item.Tenant)
		}
	}
	return summary
}

// CheckIsSigned returns an error unless the list is the one that a restore's act names. The list may be nil.
func (l *List) CheckIsSigned(act *machine.BeginEpoch) error {
	if string(machine.Encode(l.Summarise())) != string(machine.Encode(act.Revocations)) {
		return errors.New("the list of revocations to repeat isn't the one in the text to be signed")
	}
	return nil
}

func (l *List) checkSize() error {
	summary := l.Summarise()
	if len(machine.Encode(l)) > MaxListSize || len(summary.Clients)+len(summary.Tenants) > machine.MaxRevokedClients {
		return fmt.Errorf("the export has %d revocations to repeat, in the entries %d to %d. A restore can repeat about "+
			"15,000, of which %d may be about clients and tenants. Use a newer backup, or leave some out with --strike",
			len(l.Items), l.Items[0].Cause.Index, l.Items[len(l.Items)-1].Cause.Index, machine.MaxRevokedClients)
	}
	return nil
}

// ListAccountCommands returns the commands for the items about accounts. They lack the time, the node and the salt.
// The restore's act itself suspends the clients and the tenants.
func (l *List) ListAccountCommands() (commands []account.Command) {
	if l == nil {
		return nil
	}

	for _, item := range l.Items {
		command := account.Command{Tenant: item.Tenant, Account: item.Account, Strict: true}
		switch {
		case item.Client != "" || item.Account == "":
			continue
		case item.SkipThrough != 0:
			command.SkipCodes = &account.SkipCodes{Credential: item.Credential, Through: item.SkipThrough}
		default:
			command.Suspend = &account.Suspend{Credential: item.Credential, Directory: item.isForDirectory()}
			command.Claims.Requester.Client = item.Cause.Requester
		}
		commands = append(commands, command)
	}
	return commands
}

func (i *Item) isForDirectory() bool { return i.IsByDirectory && i.Credential == "" }

package machine

import (
	"cmp"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// ExtendClients sets when the admissions of clients end, and gives their present keys a full lifetime. It needs level 4.
type ExtendClients struct {
	Clients []ClientTerm `cbor:"1,keyasint"`
	Reopen  bool         `cbor:"2,keyasint,omitempty"` // also lift their suspensions
	Life    account.Time `cbor:"3,keyasint,omitempty"` // Client.Life; 0: each keeps its own
}

// ClientTerm names a client and the end of its admission, until which it may renew its key.
type ClientTerm struct {
	Identity string       `cbor:"1,keyasint"`
	Until    account.Time `cbor:"2,keyasint"`
}

// MaxExtended is how many clients one proposal can extend.
const MaxExtended = 100

func (q *ExtendClients) check(string) error {
	if len(q.Clients) == 0 || len(q.Clients) > MaxExtended {
		return fmt.Errorf("a proposal to extend admissions lists %d clients, which is none or too many", len(q.Clients))
	}
	return CheckKeyLife(q.Life)
}

// changedRecord returns a name for what the act changes, by which conflicting proposals are found. It covers only the
// first client; Proposal.changedRecords adds the others.
func (q *ExtendClients) changedRecord() string { return clientPrefix + q.Clients[0].Identity }

func (q *ExtendClients) operationName() string {
	if q.Reopen {
		return suspendOrReopenName("client", true)
	}
	return "extend-client"
}

// textLines describes the extension for operators to sign. It lists the keys of suspended clients only: any other
// client could renew its key meanwhile, which would change the text before it is signed.
func (q *ExtendClients) textLines(state State) ([]string, error) {
	level, err := state.Level()
	if err != nil {
		return nil, err
	}

	all, err := state.Clients()
	lines := []string{"act: " + q.operationName()}
	for _, term := range q.Clients {
		lines = append(lines, "client: "+quoteASCII(term.Identity))
		for _, client := range all {
			if client.Identity != term.Identity || client.Replaced {
				continue
			}
			before, after := level.describeAdmissionEnd(client.RenewUntil), level.describeAdmissionEnd(term.Until)
			lines = append(lines, "renew until: "+before+" -> "+after)
			if client.Suspended {
				lines = append(lines, client.keyLine())
			}
		}
	}
	if q.Life != 0 {
		lines = append(lines, KeyLifeLine(q.Life))
	}
	return append(lines, "expired keys: work again"), err
}

// Fits reports whether the text that operators would sign for this extension is within a proposal's size limit.
func (q *ExtendClients) Fits(state State) (bool, error) { return fitsIntoProposal(state, q) }

// decide extends the admissions of all listed clients, or of none. Each has its entry in the log.
func (q *ExtendClients) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: q.operationName()}, outcome: account.RefusedByPolicy}
	level, err := State{tx}.Level()
	if err != nil || level.Number < levelExtendClients || q.check("") != nil {
		return result, err
	}
	all, err := State{tx}.Clients()
	if err != nil {
		return result, err
	}

	var changed []Client
	var uses []entryDraft
	for _, term := range q.Clients {
		result.subject = term.Identity
		switch {
		case !slices.ContainsFunc(all, func(c Client) bool { return c.Identity == term.Identity }):
			result.subject, result.outcome = "", account.NotFound
			return result, nil
		case now >= term.Until:
			result.outcome = account.Expired
			return result, nil
		}
		for _, client := range all {
			if client.Identity != term.Identity {
				continue
			}
			client.RenewUntil, client.Life, client.Suspended =
				term.Until, cmp.Or(q.Life, client.Life), client.Suspended && !q.Reopen
			if !client.Replaced {
				client.Ends = client.keyExpiryFrom(now)
				uses = append(uses, entryDraft{
					operation: q.operationName(), subject: client.Identity,
					detail: fmt.Sprintf("key sha256 %x, renewed until %s, %s", client.Key,
						level.describeAdmissionEnd(term.Until), KeyLifeLine(client.KeyLifetime())),
				})
			}
			changed = append(changed, client)
		}
	}

	if result.outcome = account.Done; len(uses) > 0 {
		result.entryDraft, result.moreEntries = uses[0], uses[1:]
	}
	result.write = func() {
		for _, client := range changed {
			tx.Set(clientKey(client.Key), Encode(client))
		}
	}
	return result, nil
}

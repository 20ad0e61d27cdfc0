package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var errNoNamesGrant = detailedError{errForbidden, "only an auditor gets names, and only by a grant: operators admit its key " +
	"with `strongroom client admit --role auditor --names-of TENANT`"}

var errNoNameSearch = detailedError{errForbidden, "this auditor doesn't get the names of this tenant: search by " +
	"pseudonym, or have operators admit its key again with --names-of"}

// namesBatchesPerPage is how many batches of up to 2,000 account names an auditor gets in one page. Each page costs a
// log entry and a wait for a checkpoint.
const namesBatchesPerPage = 5

// handOutNames returns a page of account names to an auditor. It first logs the page's hash, and waits until that entry
// is signed.
func (a *API) handOutNames(ctx context.Context, c *call, cursor string) (*wire.LogExportRecord, error) {
	tenants, err := a.readNamesGrant(ctx, c)
	if err != nil {
		return nil, err
	}

	head := audit.NamesPage{Nonce: rand.Text(), Tenants: tenants, After: cursor, Next: cursor}
	names, err := node.View(a.node, func(s machine.State) (all []audit.Name, err error) {
		source := namesSource{s, tenants, a.node.Time()}
		for range namesBatchesPerPage {
			var batch []audit.Name
			batch, head.Next, err = source.readBatch(head.Next)
			if all = append(all, batch...); err != nil || head.Next == "" {
				break
			}
		}
		return all, err
	})
	if err == nil && cursor == "" {
		err = a.exportLimit.chargeEntry(c.Identity, a.node.Now())
	}

	if err != nil {
		return nil, err
	}

	page, err := encodeNamesPage(head, names)
	if err != nil {
		return nil, err
	}

	record, err := a.commitLogRead(ctx, c, fmt.Sprintf("names, accounts %d, tenants %s, %s%x",
		len(names), strings.Join(tenants, " "), audit.DetailNamesHash, sha256.Sum256(page)))
	if err != nil {
		return nil, err
	}
	record.Names, record.Cursor = string(page), head.Next
	return record, nil
}

// readAdmission returns the up-to-date client record for the caller's key.
func (a *API) readAdmission(ctx context.Context, c *call) (machine.Client, error) {
	if err := a.node.Sync(ctx); err != nil {
		return machine.Client{}, err
	}
	return a.readClientOfCaller(c)
}

// readClientOfCaller returns this node's record for the caller's key. It is zero for a client with a certificate.
func (a *API) readClientOfCaller(c *call) (machine.Client, error) {
	return node.View(a.node, func(s machine.State) (machine.Client, error) {
		client, _, err := s.Client(sha256.Sum256(c.r.TLS.PeerCertificates[0].RawSubjectPublicKeyInfo))
		return client, err
	})
}

// readNamesGrant returns the tenants whose account names the caller's key may get, or an error if there is none.
func (a *API) readNamesGrant(ctx context.Context, c *call) ([]string, error) {
	client, err := a.readAdmission(ctx, c)
	if err == nil && len(client.NamesOf) == 0 {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).operation.pattern)
		return nil, errNoNamesGrant
	}
	return client.NamesOf, err
}

// checkMaySearchByName refuses an auditor that doesn't get a tenant's names, whether or not the name exists.
// Otherwise, it could find the pseudonym of any name that it can guess.
func (a *API) checkMaySearchByName(ctx context.Context, c *call, tenant string) error {
	if c.Role != node.Auditor {
		return nil
	}

	client, err := a.readAdmission(ctx, c)
	if err == nil && !slices.Contains(client.NamesOf, tenant) {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).operation.pattern)
		return errNoNameSearch
	}
	return err
}

// checkNoNameSearch validates the option no_name_search of a request to admit a client.
func checkNoNameSearch(role node.Role, r *wire.ClientRequest) error {
	if r.NoNameSearch && (role != node.Auditor || len(r.NamesOf) > 0) {
		return invalidField("no_name_search", "is only for auditors without names_of")
	}
	return nil
}

// proposeToWithholdNames proposes to withhold account names from an auditor. The proposal identifies the auditor by its
// SPIFFE ID, because it may have renewed its key.
func (a *API) proposeToWithholdNames(ctx context.Context, c *call, r *wire.NameWithholding) (*wire.Proposal, error) {
	if named, err := CallerFromIdentity(a.trustDomain, r.Client); err != nil || named.Role != node.Auditor {
		return nil, invalidField("client", "must be the SPIFFE ID of an auditor")
	}

	act := &machine.SuspendClient{Identity: r.Client, WithholdNames: true}
	return a.proposeToOperators(ctx, c, machine.Command{SuspendClient: act})
}

// checkNamesGrant validates names_of: the tenants whose account names a new auditor may read.
func checkNamesGrant(role node.Role, tenants []string) error {
	if len(tenants) == 0 {
		return nil
	}
	if role != node.Auditor {
		return invalidField("names_of", "is only for auditors")
	}
	for i, tenant := range tenants {
		if !node.ValidName(tenant) || slices.Index(tenants, tenant) != i {
			return invalidField(fmt.Sprintf("names_of[%d]", i), "must be the name of a tenant, and be given once")
		}
	}
	return nil
}

func encodeNamesPage(head audit.NamesPage, names []audit.Name) ([]byte, error) {
	var page bytes.Buffer
	lines := json.NewEncoder(&page)
	err := lines.Encode(head)
	for _, name := range names {
		err = errors.Join(err, lines.Encode(name))
	}
	return page.Bytes(), err
}

// namesSource reads tenants' account names for an auditor. A cursor is TENANT/accounts/POSITION or
// TENANT/erased/POSITION. The erased accounts of a tenant come last, so one that is erased between two pages isn't
// missed.
type namesSource struct {
	state   machine.State
	tenants []string
	now     account.Time
}

func (s namesSource) readBatch(cursor string) (names []audit.Name, next string, err error) {
	if cursor == "" {
		cursor = s.tenants[0] + "/accounts/"
	}

	tenant, rest, _ := strings.Cut(cursor, "/")
	list, position, _ := strings.Cut(rest, "/")
	granted := slices.Index(s.tenants, tenant)
	switch {
	case granted >= 0 && list == "accounts":
		names, position, err = s.readAccounts(tenant, position)
		next = tenant + "/erased/"
	case granted >= 0 && list == "erased":
		names, position, err = s.readErased(tenant, position)
		if granted+1 < len(s.tenants) {
			next = s.tenants[granted+1] + "/accounts/"
		}
	default:
		return nil, "", invalidField("cursor", "must be from the last answer")
	}

	if position != "" {
		next = tenant + "/" + list + "/" + position
	}
	return names, next, err
}

// readAccounts returns the next batch of a tenant's account names. It leaves out names that were tried but have no
// account, and never uses one as the cursor: such a name may be a password typed into the wrong field, or an erased
// person's name.
func (s namesSource) readAccounts(tenant, after string) (names []audit.Name, next string, err error) {
	for {
		after, err = s.state.Accounts(tenant, after, func(a machine.Listed) bool {
			if !a.State.Phantom {
				names = append(names, a.AuditName())
			}
			return true
		})
		if err != nil || after == "" {
			return names, "", err
		}
		if len(names) > 0 {
			return names, names[len(names)-1].Account, nil
		}
	}
}

// readErased returns the next batch of the names that are kept of erased accounts. If somebody tried such a name after
// the erasure, it also returns the pseudonym of those attempts.
func (s namesSource) readErased(tenant, from string) (names []audit.Name, next string, err error) {
	kept, next, err := s.state.KeptNames(machine.KeptNameQuery{Tenant: tenant, From: from, Now: s.now})
	for _, name := range kept {
		names = append(names, name)
		tried, err := s.state.Account(tenant, name.Account)
		if err != nil {
			return nil, "", err
		}
		if tried != nil && tried.Phantom {
			names = append(names, machine.Listed{Tenant: tenant, Name: name.Account, State: tried}.AuditName())
		}
	}
	return names, next, err
}

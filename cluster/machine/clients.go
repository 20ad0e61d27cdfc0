package machine

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

// Client is a key that may use the API: a front-end's, a help desk's or an auditor's.
type Client struct {
	Identity string            `cbor:"1,keyasint"` // SPIFFE ID
	Key      [sha256.Size]byte `cbor:"2,keyasint"` // SHA-256 of the public key, PKIX DER
	Ends     account.Time      `cbor:"3,keyasint"`
	// RenewUntil is when the client's admission ends, or NoAdmissionEnd. Until then, it may renew its key.
	RenewUntil account.Time `cbor:"4,keyasint"`
	Suspended  bool         `cbor:"5,keyasint,omitempty"`
	// Replaced says that the client has a newer key. Somebody who still uses this one may be a thief.
	Replaced bool `cbor:"6,keyasint,omitempty"`
	// Renewed is true if this key comes from a renewal, so that operators have approved only an earlier one.
	Renewed bool `cbor:"7,keyasint,omitempty"`
	// Life is the lifetime that operators chose for its keys; 0: KeyLife.
	Life account.Time `cbor:"8,keyasint,omitempty"`
	// NamesOf are the tenants whose account names this auditor gets.
	NamesOf []string `cbor:"9,keyasint,omitempty"`
	// NoNameSearch says that this auditor can't search the log by an account's name.
	NoNameSearch bool `cbor:"10,keyasint,omitempty"`
	// Admitted is when operators have admitted this key, or the one that it was renewed from. It is 0 if that was
	// before account.LevelSafeDefaults.
	Admitted account.Time `cbor:"11,keyasint,omitempty"`
}

// KeyLife is how long a client's key lasts, unless operators choose another lifetime. After a renewal the old key works for
// KeyOverlap.
const (
	KeyLife    = 7 * dayLength
	KeyOverlap = 10 * 60 * 1000
)

func clientKey(key [sha256.Size]byte) []byte {
	return []byte(clientPrefix + hex.EncodeToString(key[:]))
}

// Client reads the client with a key; found is false when no operators have admitted it.
func (s State) Client(key [sha256.Size]byte) (client Client, found bool, err error) {
	return readRecord[Client](s, string(clientKey(key)))
}

// Clients reads all clients.
func (s State) Clients() (all []Client, err error) {
	err = scanRecords(s, clientPrefix, func(_ string, c Client) { all = append(all, c) })
	return all, err
}

// TenantSuspended says whether all clients of a tenant are refused.
func (s State) TenantSuspended(tenant string) (bool, error) {
	return readOrZero[bool](s, tenantPrefix+tenant)
}

// SuspendedTenants returns the tenants whose clients are refused.
func (s State) SuspendedTenants() (tenants []string, err error) {
	err = scanRecords(s, tenantPrefix, func(tenant string, isSuspended bool) {
		if isSuspended {
			tenants = append(tenants, tenant)
		}
	})
	return tenants, err
}

// AdmitClient is the act that gives a client's key access to the API. It revokes all other keys of that identity. If
// Key is the client's current key, it extends the admission.
type AdmitClient struct {
	Identity   string            `cbor:"1,keyasint"`
	Key        [sha256.Size]byte `cbor:"2,keyasint"`
	RenewUntil account.Time      `cbor:"3,keyasint"`
	Life       account.Time      `cbor:"4,keyasint,omitempty"` // Client.Life; from level 4
	NamesOf    []string          `cbor:"5,keyasint,omitempty"` // Client.NamesOf; from levelAuditDetails

	NoNameSearch bool `cbor:"6,keyasint,omitempty"` // Client.NoNameSearch
}

func (a *AdmitClient) check(string) error {
	return errors.Join(CheckKeyLife(a.Life), a.checkNamesGrant())
}

func (a *AdmitClient) textLines(state State) ([]string, error) {
	level, err := state.Level()
	if err != nil {
		return nil, err
	}

	former, err := state.keyLinesOf(a.Identity)
	lines := []string{
		"act: admit-client", "client: " + quoteASCII(a.Identity), fmt.Sprintf("key: SHA-256 %x", a.Key),
		"renew until: " + level.describeAdmissionEnd(a.RenewUntil),
	}
	if a.Life != 0 {
		lines = append(lines, KeyLifeLine(a.Life))
	}
	if len(a.NamesOf) > 0 {
		lines = append(lines, NamesGrantLine(a.NamesOf))
	}
	if a.NoNameSearch {
		lines = append(lines, noNameSearchLine)
	}
	return append(lines, former...), err
}

// keyLinesOf describes a client's present keys, for the text of a proposal.
func (s State) keyLinesOf(identity string) (lines []string, err error) {
	all, err := s.Clients()
	for _, client := range all {
		if client.Identity == identity && !client.Replaced {
			lines = append(lines, client.keyLine())
		}
	}
	return lines, err
}

func (c *Client) keyLine() string {
	line := fmt.Sprintf("present key: SHA-256 %x", c.Key)
	if c.Renewed {
		line += ", not admitted: the client, or a thief of its key, has renewed it"
	}
	if c.Suspended {
		line += ", suspended"
	}
	return line
}

func (a *AdmitClient) decide(tx Tx, now account.Time) (decision, error) {
	level, err := State{tx}.Level()
	if err != nil {
		return decision{}, err
	}

	result := decision{entryDraft: entryDraft{
		operation: "admit-client", subject: a.Identity,
		detail: fmt.Sprintf("key sha256 %x, renewed until %s", a.Key, level.describeAdmissionEnd(a.RenewUntil)),
	}, outcome: account.Exists}
	known, found, err := State{tx}.Client(a.Key)
	if err != nil {
		return result, err
	}
	extends := level.Number >= levelAdmitExtendsClient
	if found && (!extends || known.Identity != a.Identity || known.Replaced || known.Suspended) {
		return result, nil
	}
	if a.Life != 0 && level.Number < levelChosenKeyLife {
		result.outcome = account.RefusedByPolicy
		return result, nil
	}

	if a.Life != 0 {
		result.detail += ", " + KeyLifeLine(a.Life)
	}
	if len(a.NamesOf) > 0 {
		result.detail += ", " + NamesGrantLine(a.NamesOf)
	}
	if a.NoNameSearch {
		result.detail += ", " + noNameSearchLine
	}

	all, err := State{tx}.Clients()
	result.outcome = account.Done
	result.write = func() {
		for _, client := range all {
			if client.Identity == a.Identity {
				tx.Delete(clientKey(client.Key))
			}
		}
		client := Client{Identity: a.Identity, Key: a.Key, RenewUntil: a.RenewUntil, Life: a.Life, NamesOf: a.NamesOf}
		client.Ends, client.NoNameSearch = client.keyExpiryFrom(now), a.NoNameSearch
		client.Admitted = known.Admitted
		if !found && level.Number >= account.LevelSafeDefaults {
			client.Admitted = now
		}
		tx.Set(clientKey(client.Key), Encode(client))
	}
	return result, err
}

// RenewClient replaces a client's key with a new one. Both keys must sign RenewalText, so that a node can't impersonate
// the client, and a client can't claim somebody else's key.
type RenewClient struct {
	Old       []byte `cbor:"1,keyasint"` // PKIX DER, as New
	New       []byte `cbor:"2,keyasint"`
	Signature []byte `cbor:"3,keyasint"` // of the old key: ECDSA over SHA-256, as ASN.1; or Ed25519
	Proof     []byte `cbor:"4,keyasint"` // of the new one
}

// RenewalText returns the text that a client signs with its old and its new key, to replace the one with the other.
func RenewalText(old, next []byte) []byte {
	return fmt.Appendf(nil, "strongroom renewal v1\nold: SHA-256 %x\nnew: SHA-256 %x\n", sha256.Sum256(old), sha256.Sum256(next))
}

func verifyClientSignature(der, text, signature []byte) bool {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return false
	}
	switch key := key.(type) {
	case *ecdsa.PublicKey:
		sum := sha256.Sum256(text)
		return ecdsa.VerifyASN1(key, sum[:], signature)
	case ed25519.PublicKey:
		return ed25519.Verify(key, text, signature)
	}
	return false
}

// Signed reports whether both the client's old key and its new key have signed the renewal.
func (q *RenewClient) Signed() bool {
	text := RenewalText(q.Old, q.New)
	return verifyClientSignature(q.Old, text, q.Signature) && verifyClientSignature(q.New, text, q.Proof)
}

func (q *RenewClient) decide(tx Tx, now account.Time) (decision, error) {
	key := sha256.Sum256(q.New)
	result := decision{entryDraft: entryDraft{operation: "renew-client", detail: fmt.Sprintf("key sha256 %x", key)}}
	result.outcome = account.BadSignature
	if !q.Signed() {
		return result, nil
	}
	result.outcome = account.NotFound
	old, found, err := State{tx}.Client(sha256.Sum256(q.Old))
	if err != nil || !found {
		return result, err
	}

	result.subject = old.Identity
	state, err := State{tx}.ClientState(&old, now)
	if err != nil {
		return result, err
	}
	known, taken, err := State{tx}.Client(key)
	switch {
	case err != nil:
		return result, err
	case taken && known.Identity == old.Identity && old.Replaced: // the same request again
		result.outcome = account.Done
		return result, nil
	case taken || old.Replaced:
		result.outcome = account.Conflict
		return result, nil
	case old.Suspended || now >= old.Ends && state != ClientRenewable || now >= old.RenewUntil:
		result.outcome = account.RefusedByPolicy
		return result, nil
	}

	result.outcome = account.Done
	next := old
	next.Key, next.Ends, next.Renewed = key, old.keyExpiryFrom(now), true
	old.Replaced, old.Ends = true, min(old.Ends, now+KeyOverlap)
	all, err := State{tx}.Clients()
	result.write = func() {
		for _, client := range all {
			if client.Identity == old.Identity { // all earlier ones
				tx.Delete(clientKey(client.Key))
			}
		}
		tx.Set(clientKey(old.Key), Encode(old))
		tx.Set(clientKey(next.Key), Encode(next))
	}
	return result, err
}

// SuspendClient is the act that suspends all keys of a client or, with Reopen, lifts the suspension.
type SuspendClient struct {
	Identity string `cbor:"1,keyasint"`
	Reopen   bool   `cbor:"2,keyasint,omitempty"`
	// WithholdNames only revokes an auditor's access to account names, and doesn't suspend its keys.
	WithholdNames bool `cbor:"3,keyasint,omitempty"`
}

func (q *SuspendClient) onlyRestricts(State) (bool, error) { return !q.Reopen, nil }

// textLines describes the act for operators to sign. It lists the client's keys only for Reopen. A suspension covers
// all keys, and a thief who kept renewing one would change the text before it is signed.
func (q *SuspendClient) textLines(state State) (lines []string, err error) {
	if q.WithholdNames {
		return []string{"act: " + opWithholdNames, "client: " + quoteASCII(q.Identity)}, nil
	}

	lines = []string{"act: " + suspendOrReopenName("client", q.Reopen), "client: " + quoteASCII(q.Identity)}
	if !q.Reopen {
		return lines, nil
	}
	keys, err := state.keyLinesOf(q.Identity)
	return append(lines, keys...), err
}

func suspendOrReopenName(of string, reopen bool) string {
	if reopen {
		return "reopen-" + of
	}
	return "suspend-" + of
}

func (q *SuspendClient) decide(tx Tx, now account.Time) (decision, error) {
	if q.WithholdNames {
		return withholdNames(tx, q.Identity)
	}

	result := decision{
		entryDraft: entryDraft{operation: suspendOrReopenName("client", q.Reopen), subject: q.Identity}, outcome: account.NotFound,
	}
	exact, err := State{tx}.AtLeast(levelReopenNeedsAdmission)
	if err != nil {
		return result, err
	}
	all, err := State{tx}.Clients()
	var changed []Client
	for _, client := range all {
		if client.Identity == q.Identity {
			if exact && q.Reopen && now >= client.RenewUntil { // it has to be admitted again
				result.outcome = account.Expired
				return result, err
			}
			client.Suspended = !q.Reopen
			if q.Reopen && !client.Replaced { // it may have been off for longer than its key lasts
				client.Ends = client.keyExpiryFrom(now)
			}
			changed = append(changed, client)
			result.outcome = account.Done
		}
	}
	result.write = func() {
		for _, client := range changed {
			tx.Set(clientKey(client.Key), Encode(client))
		}
	}
	return result, err
}

// SuspendTenant is the act that suspends all clients of a tenant or, with Reopen, lifts the suspension.
type SuspendTenant struct {
	Tenant string `cbor:"1,keyasint"`
	Reopen bool   `cbor:"2,keyasint,omitempty"`
}

func (q *SuspendTenant) onlyRestricts(State) (bool, error) { return !q.Reopen, nil }

func (q *SuspendTenant) textLines(State) ([]string, error) {
	return []string{"act: " + suspendOrReopenName("tenant", q.Reopen), "tenant: " + quoteASCII(q.Tenant)}, nil
}

func (q *SuspendTenant) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: suspendOrReopenName("tenant", q.Reopen), subject: q.Tenant}, outcome: account.NotFound,
		write: func() {
			if q.Reopen {
				tx.Delete([]byte(tenantPrefix + q.Tenant))
			} else {
				tx.Set([]byte(tenantPrefix+q.Tenant), Encode(true))
			}
		},
	}
	known, err := State{tx}.hasTenant(q.Tenant)
	if err != nil || !known {
		result.write = nil
		return result, err
	}
	result.outcome = account.Done
	return result, nil
}

// hasTenant reports whether a tenant has a policy, a client or an account. SuspendTenant uses it to refuse a misspelt
// name.
func (s State) hasTenant(tenant string) (bool, error) {
	policy, err := s.Get([]byte(policyPrefix + tenant))
	if err != nil || policy != nil {
		return policy != nil, err
	}
	all, err := s.Clients()
	for _, client := range all {
		if strings.Contains(client.Identity, "/tenant/"+tenant+"/") {
			return true, nil
		}
	}
	found := false
	if err == nil {
		err = s.Scan(accountKey(tenant, ""), nil, func(_, _ []byte) bool { found = true; return false })
	}
	return found, err
}

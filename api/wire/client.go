package wire

import "time"

// ClientRequest names a client and its key. It needs public_key, role and name, or else setup.
type ClientRequest struct {
	// A P-256 or Ed25519 key, PKIX DER.
	PublicKey []byte `json:"public_key,omitzero" maxLength:"1024"`
	// A verifier authenticates users. An enroller changes what an account trusts. A frontend
	// is both. A helpdesk looks accounts up, and helps their owners. An auditor reads the log. A monitor reads the status.
	Role string `json:"role,omitzero" enum:"frontend,verifier,enroller,helpdesk,auditor,monitor"`
	// Not for auditors and monitors.
	Tenant string `json:"tenant,omitzero" maxLength:"64" example:"acme"`
	// The last part of the SPIFFE ID. Give each instance of a front-end a name of its own.
	Name string `json:"name,omitzero" minLength:"1" maxLength:"64" example:"web-1"`
	// How long the client may renew its key. Default: no limit, or one year for an auditor.
	LifetimeSeconds int64 `json:"lifetime_seconds,omitzero" minimum:"0" maximum:"94867200"`
	// Instead of lifetime_seconds: an auditor's admission has no end date either. It still has to renew its key.
	UntilSuspended bool `json:"until_suspended,omitzero"`
	// How long each key lasts: 2 to 366 days. Default: 7 days.
	KeyLifetimeSeconds int64 `json:"key_lifetime_seconds,omitzero" minimum:"0" maximum:"31622400"`
	// Only for auditors: the tenants whose account names it gets with an export, and can search for.
	NamesOf []string `json:"names_of,omitzero" maxItems:"16"`
	// Only for auditors without names_of. It changes nothing, because they can't search by name anyway.
	NoNameSearch bool `json:"no_name_search,omitzero"`
	// Instead of public_key, role and name. The tenant and the lifetimes count for all its clients.
	Setup *TenantSetup `json:"setup,omitzero"`
}

// TenantSetup is several changes of one tenant in one proposal. All of them are made, or none.
type TenantSetup struct {
	// The clients to admit.
	Clients []SetupClient `json:"clients,omitzero" maxItems:"16"`
	// Replaces the tenant's policy. Absent: it stays as it is.
	Policy *Policy `json:"policy,omitzero"`
	// Replaces the webhook for the front-end. Absent: it stays as it is.
	Frontend *Webhook `json:"frontend,omitzero"`
	// Replaces the webhook for text messages and calls. It needs a secret. Absent: it stays as it is.
	Gateway *Webhook `json:"gateway,omitzero"`
}

// SetupClient is a client that a TenantSetup admits.
type SetupClient struct {
	// A P-256 or Ed25519 key, PKIX DER.
	PublicKey []byte `json:"public_key" maxLength:"1024"`
	// An auditor reads the log of all tenants.
	Role string `json:"role" enum:"frontend,verifier,enroller,helpdesk,auditor"`
	// The last part of the SPIFFE ID.
	Name string `json:"name" minLength:"1" maxLength:"64" example:"portal-1"`
	// Only for auditors without names_of. It changes nothing, because they can't search by name anyway.
	NoNameSearch bool `json:"no_name_search,omitzero"`
}

// ClientRenewal has a client's new key.
type ClientRenewal struct {
	// A P-256 or Ed25519 key, PKIX DER.
	PublicKey []byte `json:"public_key" maxLength:"1024"`
	// The old key's signature over "strongroom renewal v1\nold: SHA-256 OLD\nnew: SHA-256 NEW\n". Replace OLD and NEW with the
	// SHA-256 of each public key (PKIX DER), in lower-case hexadecimal digits. ECDSA with SHA-256 in ASN.1 DER, or Ed25519.
	Signature []byte `json:"signature" maxLength:"256"`
	// The same, made with the new key.
	Proof []byte `json:"proof" maxLength:"256"`
	// The renewals that led to the old key, oldest first. After a restore, the cluster repeats those missing from its
	// backup.
	Earlier []EarlierRenewal `json:"earlier,omitzero" maxItems:"40"`
}

// EarlierRenewal is a renewal that a client has kept. It has no secret. Its new key is the old key of the next one.
type EarlierRenewal struct {
	// The key that was replaced, PKIX DER.
	OldKey []byte `json:"old_key" maxLength:"256"`
	// As it was sent.
	Signature []byte `json:"signature" maxLength:"256"`
	// As it was sent.
	Proof []byte `json:"proof" maxLength:"256"`
}

// Client is a key that may use the API.
type Client struct {
	Identity string `json:"identity" example:"spiffe://strongroom.example/tenant/acme/frontend/web-1"`
	// Whether the key is served. With renewal_overdue it still is, and expires soon. An expired_renewable key can only renew
	// itself. After expired and admission_ended, operators have to reopen the client.
	State string `json:"state,omitzero" enum:"working,renewal_overdue,expired_renewable,expired,admission_ended,suspended,replaced"`
	// SHA-256 of the public key, in hexadecimal digits.
	Key string `json:"key"`
	// When the key expires. The client renews it before.
	EndsAt time.Time `json:"ends_at"`
	// After that, operators have to let the client in again. With until_suspended, it is 9999-01-01T00:00:00Z.
	RenewUntil time.Time `json:"renew_until"`
	// The admission has no end date.
	UntilSuspended bool `json:"until_suspended,omitzero"`
	Suspended      bool `json:"suspended,omitzero"`
	// The client has a newer key.
	Replaced bool `json:"replaced,omitzero"`
	// Monitoring reports it when this client expires: it is a tenant's client, or an auditor that has renewed its key or has a
	// key lifetime of its own.
	InUse bool `json:"in_use,omitzero"`
	// How long each of its keys lasts.
	KeyLifetimeSeconds int64 `json:"key_lifetime_seconds,omitzero"`
	// The tenants whose account names this auditor gets.
	NamesOf []string `json:"names_of,omitzero"`
	// This auditor can't search the log by an account's name.
	NoNameSearch bool `json:"no_name_search,omitzero"`
	// Only in the response to a renewal: the certificates of the cluster's CA, as PEM. Keep them as authority.pem.
	Authority string `json:"authority,omitzero"`
	// Only in the response to a renewal, once the CA has been rotated: its new roots with the safe's signatures, oldest first.
	Roots []SignedRoot `json:"roots,omitzero"`
}

// Clients are all keys that may use the API.
type Clients struct {
	Clients []Client `json:"clients"`
}

// NameWithholding says which auditor loses its access to the names of accounts.
type NameWithholding struct {
	// The auditor's SPIFFE ID.
	Client string `json:"client" maxLength:"512" example:"spiffe://strongroom.example/auditor/jo"`
}

// Suspension blocks a client or a tenant, or readmits it.
type Suspension struct {
	Client string `json:"client,omitzero" maxLength:"512" example:"spiffe://strongroom.example/tenant/acme/frontend/web-1"`
	Tenant string `json:"tenant,omitzero" maxLength:"64" example:"acme"`
	// Let it in again.
	Reopen bool `json:"reopen,omitzero"`
	// Instead of client and tenant. It suspends nobody.
	Extend *Extension `json:"extend,omitzero"`
}

// Extension gives the present keys of clients their full lifetime again, and extends their admissions. With reopen, it also lifts
// their suspensions, and leaves admissions that have not expired as they are, unless lifetime_seconds or
// until_suspended is given.
type Extension struct {
	// Their SPIFFE IDs.
	Clients []string `json:"clients" minItems:"1" maxItems:"100"`
	// How long from now the clients may renew their keys. Default: no limit, or one year for an auditor. No admission
	// is shortened.
	LifetimeSeconds int64 `json:"lifetime_seconds,omitzero" minimum:"0" maximum:"94867200"`
	// Instead of lifetime_seconds: removes the end dates of the admissions.
	UntilSuspended bool `json:"until_suspended,omitzero"`
	// How long each key lasts: 2 to 366 days. Default: as before.
	KeyLifetimeSeconds int64 `json:"key_lifetime_seconds,omitzero" minimum:"0" maximum:"31622400"`
}

package machine

import (
	"crypto/sha512"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
)

// Binding returns the tenant, account, credential and version to which the module binds a credential's seed.
func Binding(tenant, name string, credential *account.Credential) hsm.Binding {
	return hsm.Binding{Tenant: tenant, Account: name, Credential: credential.ID, Version: credential.SeedVersion}
}

// WebhookBinding returns the hsm.Binding under which a webhook's secret is sealed.
func WebhookBinding(tenant string, destination Destination, version uint32) hsm.Binding {
	return hsm.WebhookBinding(tenant, destination.String(), version)
}

// PlacedSeed is a sealed seed together with its binding, which says whose seed it is.
type PlacedSeed struct {
	Binding hsm.Binding `cbor:"1,keyasint"`
	Record  []byte      `cbor:"2,keyasint"` // hsm.SealedSeed, as the state has it
}

// Hash identifies the seed and its binding in the text that the safe signs after re-wrapping. It uses SHA-512/256
// because SHA-256 identifies blobs in that text: a node can submit any bytes as a blob, and the safe then signs that it
// can't unwrap them.
func (p PlacedSeed) Hash() [sha512.Size256]byte {
	place := p.Binding.Place()
	return sha512.Sum512_256(message.New("strongroom/placed-seed/v1", string(place[:]), string(p.Record)))
}

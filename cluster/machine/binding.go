package machine

import (
	"crypto/sha512"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
)

// Binding is what a credential's seed is bound to in the module.
func Binding(tenant, name string, c *account.Credential) hsm.Binding {
	return hsm.Binding{Tenant: tenant, Account: name, Credential: c.ID, Version: c.SeedVersion}
}

// WebhookBinding is what a webhook's secret is bound to.
func WebhookBinding(tenant string, d Destination, version uint32) hsm.Binding {
	return hsm.WebhookBinding(tenant, d.String(), version)
}

// PlacedSeed is the record of a seed, with what it is bound to.
type PlacedSeed struct {
	Binding hsm.Binding `cbor:"1,keyasint"`
	Record  []byte      `cbor:"2,keyasint"` // hsm.SealedSeed, as the state has it
}

// Hash names the seed in what the safe signs. It isn't SHA-256, which names a blob there: a node can show any bytes to the
// safe as a blob, and the safe signs that it can't open them.
func (p PlacedSeed) Hash() [sha512.Size256]byte {
	place := p.Binding.Place()
	return sha512.Sum512_256(message.New("strongroom/placed-seed/v1", string(place[:]), string(p.Record)))
}

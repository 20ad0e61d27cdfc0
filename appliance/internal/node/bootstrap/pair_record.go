package bootstrap

import (
	"encoding/json"
	"path/filepath"
	"time"

	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/failpoint"
)

// Files of a pairing in the data directory. They are removed at its end.
const (
	pairingFile = "pairing.json"
	claimFile   = "pairing-code.json" // has the code's secret
	uploadDir   = "pairing-backups"
)

// pairingRecord is the progress of a pairing.
type pairingRecord struct {
	Format int            `json:"format"`
	Key    pairing.Digest `json:"key"` // of the node's identity key

	// An operator has asked for one of these two.
	Order []byte           `json:"order,omitzero"` // pairing.Order, CBOR
	Join  *pairing.Cluster `json:"join,omitzero"`

	// TakesKeysOf is the id of the cluster whose keys the module may have. It is written before they come in.
	TakesKeysOf string `json:"takes_keys_of,omitzero"`
	// Certificates are set when this node has made the cluster's state.
	Certificates *pairing.Certificates `json:"certificates,omitzero"`

	// HasTPMWarning is true if the fitness test has warned. A resumed pairing then repeats it.
	HasTPMWarning bool `json:"has_tpm_warning,omitzero"`
}

func (r *pairingRecord) write(dir string) error {
	return writePrivateRecord(filepath.Join(dir, pairingFile), r)
}

// IsPairing reports whether a pairing has begun to give keys to the node of a data directory, and hasn't ended.
func IsPairing(dir string) bool {
	var r pairingRecord
	_, err := datadir.ReadRecord(dir, pairingFile, &r)
	return err == nil && r.TakesKeysOf != ""
}

// claimRecord is the node's code.
type claimRecord struct {
	Key   pairing.Digest `json:"key"`
	Claim pairing.Claim  `json:"claim"`
}

func (r claimRecord) write(dir string) error {
	return writePrivateRecord(filepath.Join(dir, claimFile), r)
}

// HasExpiredCode reports whether the pairing code in a data directory has expired unused. Pair then makes a new one.
func HasExpiredCode(dir string, now time.Time) bool {
	var r claimRecord
	found, err := datadir.ReadRecord(dir, claimFile, &r)
	return err == nil && found && r.Claim.HasExpired(now)
}

// loadOrCreateClaim keeps the code of an earlier run while it works.
func loadOrCreateClaim(dir string, key pairing.Digest, o PairOptions) (_ pairing.Claim, isNew bool, err error) {
	var r claimRecord
	if !o.NewCode {
		found, err := datadir.ReadRecord(dir, claimFile, &r)
		if err != nil || found && r.Key == key && !r.Claim.HasExpired(failpoint.Now()) {
			return r.Claim, false, err
		}
	}
	r = claimRecord{key, pairing.NewClaim(failpoint.Now().Add(o.ValidFor))}
	return r.Claim, true, r.write(dir)
}

func writePrivateRecord(path string, record any) error {
	raw, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, raw, 0o600)
}

package module

import (
	"context"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/tpm"
)

// Attested is the module of a node that has shown a boot proof. The safe has locked the keys to that node's TPM.
type Attested struct {
	*hsm.Pool
	Config *config.Config
}

// ImportFrom has the TPM unlock the keys, and takes them in.
func (u Attested) ImportFrom(ctx context.Context, pack hsm.KeyPackage) error {
	var transport *tpm2.AuthHandle
	if u.Config.Module.Kind == config.TPM {
		c, err := tpmConfig(u.Config)
		if err != nil {
			return err
		}
		if transport, err = tpm.TransportKey(c); err != nil {
			return err
		}
	}
	if err := u.Config.Boot.Unlock(transport, KeyBlobs(&pack)...); err != nil {
		return err
	}
	return u.Pool.ImportFrom(ctx, pack)
}

// KeyBlobs points to the wrapped keys in a package, so that they can be locked or unlocked in place.
func KeyBlobs(pack *hsm.KeyPackage) []*[]byte {
	all := []*[]byte{&pack.Binding}
	for i := range pack.Wrapping {
		all = append(all, &pack.Wrapping[i].Blob)
	}
	return all
}

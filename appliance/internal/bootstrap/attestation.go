package bootstrap

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/module"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

const slowKeyNotice = "the TPM needs its endorsement key for that, which may take 2 minutes"

// attachTPMCertificate gives the boot proof of a request the certificate from the file. Without a file, it says what the proof lacks.
func (j joiner) attachTPMCertificate(r *wire.JoinRequest) error {
	if r.BootProof == nil {
		if j.certificate != nil {
			return errors.New(`--tpm-certificate needs a proof of what this machine has booted: see "Remote attestation" in nodes.md`)
		}
		return nil
	}
	p, err := boot.ParseProof(r.BootProof)
	if err != nil {
		return err
	}
	return j.withTPM(func(t transport.TPM) error {
		if j.certificate == nil {
			if why := p.Omitted(t); why != nil {
				j.progress(`operators may not see who has made the TPM: %v. See "Certificates" in tpm.md`, why)
			}
			return nil
		}
		j.progress("checking the certificate of the TPM; " + slowKeyNotice)
		if err := p.UseCertificate(t, j.certificate); err != nil {
			return fmt.Errorf("--tpm-certificate: %w", err)
		}
		r.BootProof = p.Bytes()
		return nil
	})
}

func (j joiner) withTPM(fn func(transport.TPM) error) error {
	t, err := tpm.Dial(j.cfg.Boot.TPM)
	if err != nil {
		return fmt.Errorf("boot.tpm: %w", err)
	}
	return errors.Join(j.pool.Unwatched(func() error { return fn(t) }), t.Close())
}

// attestedModule is the module of a node with a boot proof. Its TPM answers no ping while it unlocks the keys.
type attestedModule struct{ module.Attested }

func (j joiner) newAttestedModule(proof []byte) attestedModule {
	if p, err := boot.ParseProof(proof); err == nil && p.Certificate != nil {
		j.progress("unlocking the keys of the cluster; " + slowKeyNotice)
	}
	return attestedModule{module.Attested{Pool: j.pool, Config: j.cfg}}
}

func (a attestedModule) ImportFrom(ctx context.Context, pack hsm.KeyPackage) error {
	return a.Unwatched(func() error { return a.Attested.ImportFrom(ctx, pack) })
}

package bootstrap

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/boot"
)

const (
	slowKeyNotice = "the TPM needs its endorsement key for that, which may take 2 minutes"
	noMakerNotice = `operators may not see who has made the TPM: %v. Going on; see "Certificates" in tpm.md`
)

// attachProof gives a request a new proof, if the machine can make one.
func (j joiner) attachProof(r *wire.JoinRequest) error {
	hash := machine.JoinHash(api.JoinMember(r), r.TransportKey)
	p, err := j.createProof(hash[:])
	if p != nil {
		r.BootProof = p.Bytes()
	}
	return err
}

// createProof returns the proof for a request with this hash, or nil. It prefers one with a certificate, because the safe locks the
// keys to that. Nothing but a wrong --tpm-certificate is an error.
func (j joiner) createProof(hash []byte) (*boot.Proof, error) {
	image, err := j.cfg.ProveBoot(hash)
	if err != nil {
		j.progress("operators will see no proof of what this machine has booted: %v", err)
	}
	var candidates []*boot.Proof
	if image != nil {
		candidates = append(candidates, image)
	}
	if j.cfg.Module.Kind == config.TPM {
		err := j.cfg.WithModuleTPM(func(t transport.TPM) error {
			own, err := boot.ProveTPM(t, hash)
			if err == nil && (image == nil || !bytes.Equal(own.Key, image.Key)) { // one TPM always makes the same key
				candidates = append(candidates, own)
			}
			return err
		})
		if err != nil {
			j.progress(noMakerNotice, err)
		}
	}
	refusal := errors.New("this machine has no TPM that can attest to its boot or identity: " +
		`see "Remote attestation" in nodes.md`)
	for _, p := range candidates {
		if refusal = j.attachCertificate(p); refusal == nil {
			return p, nil
		}
		if j.certificate == nil {
			j.progress(noMakerNotice, refusal)
		}
		p.Certificate, p.Chain = nil, nil
	}
	if j.certificate != nil {
		return nil, fmt.Errorf("--tpm-certificate: %w", refusal)
	}
	return image, nil
}

// attachCertificate gives a proof the certificate of --tpm-certificate, or keeps that of its TPM. It returns nil only if the TPM opens
// what is locked to this certificate. Otherwise, the node would find out after operators have signed.
func (j joiner) attachCertificate(p *boot.Proof) error {
	if j.certificate != nil {
		if err := p.SetCertificate(j.certificate); err != nil {
			return err
		}
	} else if why := j.cfg.WithTPMOfProof(p, p.Omitted); p.Certificate == nil {
		return cmp.Or(why, errors.New("the TPM's certificate could not be read"))
	} else if why != nil {
		j.progress(noMakerNotice, why)
	}
	j.progress("checking the certificate of the TPM; " + slowKeyNotice)
	return module.Attested{Pool: j.pool, Config: j.cfg, Proof: p}.TryUnlock()
}

// newAttestedModule takes the proof of the node's request, which may be nil.
func (j joiner) newAttestedModule(proof []byte) module.Attested {
	m := module.Attested{Pool: j.pool, Config: j.cfg}
	if p, err := boot.ParseProof(proof); err == nil && p.Certificate != nil {
		j.progress("unlocking the keys of the cluster; " + slowKeyNotice)
		m.Proof = p
	}
	return m
}

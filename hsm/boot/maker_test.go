package boot_test

import (
	"crypto/rsa"
	"errors"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

func TestProofWithoutImageLocksToItsTPM(t *testing.T) {
	newCertifiedTPM := func() (transport.TPM, []byte) {
		k := swtpm.New(t)
		maker, _, err := swtpm.Chip{Manufacturer: "ACME", Certificate: swtpm.OnlyECC}.Endorse(k.Path)
		check(t, err)
		way, err := tpm.Dial(k.Path)
		check(t, err)
		t.Cleanup(func() { _ = way.Close() })
		return way, maker
	}
	own, maker := newCertifiedTPM()
	other, _ := newCertifiedTPM()
	made, err := boot.ProveTPM(own, []byte("request"))
	check(t, err)
	p, err := boot.ParseProof(made.Bytes())
	check(t, err)
	_, err = p.Maker(maker)
	check(t, errors.Join(err, p.VerifyRequest([]byte("request")), p.TryUnlock(own, nil)))
	if p.VerifyRequest([]byte("another")) == nil {
		t.Error("the proof is valid for another request")
	}
	if _, err := p.Verify([]byte("request"), new(rsa.PublicKey)); !errors.Is(err, boot.ErrOther) {
		t.Errorf("the image: %v, want ErrOther", err)
	}

	locked, err := p.Lock([]byte("keys"))
	check(t, err)
	if boot.Unlock(other, nil, &locked) == nil || p.TryUnlock(other, nil) == nil {
		t.Error("another TPM unlocks it")
	}
	if err := boot.Unlock(own, nil, &locked); err != nil || string(locked) != "keys" {
		t.Errorf("its TPM unlocks %q: %v", locked, err)
	}

	_, err = tpm2.HierarchyChangeAuth{AuthHandle: tpm2.TPMRHEndorsement, NewAuth: tpm2.TPM2BAuth{Buffer: []byte("password")}}.Execute(own)
	check(t, err)
	if p.TryUnlock(own, nil) == nil {
		t.Error("the trial doesn't notice a password of the endorsement hierarchy")
	}
}

package tpm_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// thief is somebody on the host who can use the TPM, and has none of our code. All that is tried here must be refused by the
// TPM itself.
type thief struct {
	*testing.T
	chip *swtpm.TPM
	tpm  transport.TPM
	own  tpm2.TPMTPublic // a storage key whose private half the thief has
}

var home = hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}

// newVictim is a TPM of a cluster, and a thief at it.
func newVictim(t *testing.T) (hsmtest.Module, thief) {
	t.Helper()
	k := swtpm.New(t)
	// The thief shares the TPM without a resource manager. A ping could take the thief's objects away.
	m := hsmtest.Start(t, rigOf(k), open(t, k), hsm.PoolConfig{PingEvery: time.Hour})
	check(t, m.CreateWrappingKey(t.Context(), 1))
	return m, thiefAt(t, k)
}

func thiefAt(t *testing.T, k *swtpm.TPM) thief {
	t.Helper()
	way, err := linuxudstpm.Open(k.Path)
	check(t, err)
	own, err := ecdh.P256().GenerateKey(rand.Reader)
	check(t, err)
	return thief{t, k, way, tpm.Storage([]byte{}, tpm.PointOf(own.PublicKey().Bytes()))}
}

func (f thief) flush(h tpm2.TPMHandle) {
	f.Helper()
	_, err := tpm2.FlushContext{FlushHandle: h}.Execute(f.tpm)
	check(f, err)
}

// at finds an object at its handle.
func (f thief) at(handle tpm2.TPMHandle) tpm2.NamedHandle {
	f.Helper()
	r, err := tpm2.ReadPublic{ObjectHandle: handle}.Execute(f.tpm)
	check(f, err)
	return tpm2.NamedHandle{Handle: handle, Name: r.Name}
}

// load loads a sealed record.
func (f thief) load(blob []byte) tpm2.NamedHandle {
	f.Helper()
	s, err := tpm.Parse(blob)
	check(f, err)
	parent := f.at(tpm.BindingAt + 1)
	r, err := tpm2.Load{
		ParentHandle: tpm2.AuthHandle{Handle: parent.Handle, Name: parent.Name, Auth: tpm2.PasswordAuth(nil)},
		InPrivate:    tpm2.TPM2BPrivate{Buffer: s.Private}, InPublic: tpm2.BytesAs2B[tpm2.TPMTPublic](s.Public),
	}.Execute(f.tpm)
	check(f, err)
	f.Cleanup(func() { f.flush(r.ObjectHandle) })
	return tpm2.NamedHandle{Handle: r.ObjectHandle, Name: r.Name}
}

// takesOut duplicates an object to the thief's own key, in a session in which some steps of its policy were met.
func (f thief) takesOut(o tpm2.NamedHandle, steps ...func(session tpm2.Session) error) error {
	f.Helper()
	own, err := tpm2.LoadExternal{InPublic: tpm2.New2B(f.own), Hierarchy: tpm2.TPMRHNull}.Execute(f.tpm)
	check(f, err)
	defer f.flush(own.ObjectHandle)
	_, err = f.sends(o, tpm2.NamedHandle{Handle: own.ObjectHandle, Name: own.Name}, steps...)
	return err
}

// sends is takesOut for any new parent.
func (f thief) sends(
	o, parent tpm2.NamedHandle, steps ...func(session tpm2.Session) error,
) (sent tpm.Stored, err error) {
	f.Helper()
	session, end, err := tpm2.PolicySession(f.tpm, tpm2.TPMAlgSHA256, 16)
	check(f, err)
	defer func() { _ = end() }()
	_, err = tpm2.PolicyDuplicationSelect{
		PolicySession: session.Handle(), ObjectName: o.Name, NewParentName: parent.Name,
	}.Execute(f.tpm)
	check(f, err)
	for _, step := range steps {
		if err := step(session); err != nil {
			return sent, err
		}
	}
	r, err := tpm2.Duplicate{
		ObjectHandle: tpm2.AuthHandle{Handle: o.Handle, Name: o.Name, Auth: session}, NewParentHandle: parent,
		Symmetric: tpm2.TPMTSymDef{Algorithm: tpm2.TPMAlgNull},
	}.Execute(f.tpm)
	if err != nil {
		return sent, err
	}
	public, err := tpm2.ReadPublic{ObjectHandle: o.Handle}.Execute(f.tpm)
	check(f, err)
	return tpm.Stored{Private: r.Duplicate.Buffer, Public: public.OutPublic.Bytes(), Secret: r.OutSymSeed.Buffer}, nil
}

// approves has a key sign for a recipient, and claims that the approval key signed.
func (f thief) approves(key *ecdsa.PrivateKey, recipient tpm2.TPM2BName) func(tpm2.Session) error {
	return func(session tpm2.Session) error {
		f.Helper()
		policy, err := tpm.OnlyTo(recipient)
		check(f, err)
		digest := sha256.Sum256(append(bytes.Clone(policy), tpm.ApprovalRef...))
		r, s, err := ecdsa.Sign(rand.Reader, key, digest[:])
		check(f, err)
		public, err := tpm.Verifying(&key.PublicKey)
		check(f, err)
		signer, err := tpm2.LoadExternal{InPublic: tpm2.New2B(public), Hierarchy: tpm2.TPMRHOwner}.Execute(f.tpm)
		check(f, err)
		ticket, err := tpm2.VerifySignature{
			KeyHandle: tpm2.NamedHandle{Handle: signer.ObjectHandle, Name: signer.Name}, Digest: tpm2.TPM2BDigest{Buffer: digest[:]},
			Signature: tpm2.TPMTSignature{SigAlg: tpm2.TPMAlgECDSA, Signature: tpm2.NewTPMUSignature(tpm2.TPMAlgECDSA,
				&tpm2.TPMSSignatureECC{
					Hash: tpm2.TPMAlgSHA256, SignatureR: tpm2.TPM2BECCParameter{Buffer: r.FillBytes(make([]byte, 32))},
					SignatureS: tpm2.TPM2BECCParameter{Buffer: s.FillBytes(make([]byte, 32))},
				})},
		}.Execute(f.tpm)
		check(f, err)
		f.flush(signer.ObjectHandle)
		_, err = tpm2.PolicyAuthorize{
			PolicySession: session.Handle(), ApprovedPolicy: tpm2.TPM2BDigest{Buffer: policy},
			PolicyRef: tpm2.TPM2BDigest{Buffer: tpm.ApprovalRef}, KeySign: signer.Name, CheckTicket: ticket.Validation,
		}.Execute(f.tpm)
		return err
	}
}

// The cluster's keys and seeds go only where the approval key has signed that they may.
func TestThiefTakesNothingOut(t *testing.T) {
	m, f := newVictim(t)
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	check(t, err)
	_, err = m.CreateNodeKey(t.Context(), hsm.KeyIdentity)
	check(t, err)
	plain, _, err := m.GenerateSeed(t.Context(), home, hsm.SHA1, nil)
	check(t, err)
	delivered, _, err := m.GenerateSeed(t.Context(), home, hsm.SHA1, device.PublicKey())
	check(t, err)
	key, err := m.GenerateClusterKey(t.Context(), hsm.KeyAuthority, 1)
	check(t, err)
	stranger, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	own, err := tpm2.ObjectName(&f.own)
	check(t, err)
	other := f.at(tpm.BindingAt + 1).Name // a recipient that is not the thief's key

	for name, find := range map[string]func(thief) tpm2.NamedHandle{
		"the wrapping key": func(f thief) tpm2.NamedHandle { return f.at(tpm.BindingAt + 1) },
		"the binding key":  func(f thief) tpm2.NamedHandle { return f.at(tpm.BindingAt) },
		"the identity key": func(f thief) tpm2.NamedHandle { return f.at(tpm.IdentityAt) },
		"a seed":           func(f thief) tpm2.NamedHandle { return f.load(plain.Blob) },
		"a device's seed":  func(f thief) tpm2.NamedHandle { return f.load(delivered.Blob) },
		"a cluster's key":  func(f thief) tpm2.NamedHandle { return f.load(key.Blob) },
	} {
		t.Run(name, func(t *testing.T) {
			f := f
			f.T = t
			o := find(f)
			if err := f.takesOut(o); err == nil {
				t.Error("it left without an approval")
			}
			if err := f.takesOut(o, f.approves(stranger, *own)); err == nil {
				t.Error("it left with an approval of the thief's")
			}
			if err := f.takesOut(o, f.approves(officer, other)); err == nil {
				t.Error("it left with the approval of another recipient")
			}
			_, err := tpm2.Unseal{ItemHandle: tpm2.AuthHandle{
				Handle: o.Handle, Name: o.Name, Auth: tpm2.PasswordAuth(nil),
			}}.Execute(f.tpm)
			if err == nil {
				t.Error("it was read")
			}
		})
	}
	// A check of the checks: with the right approval, a seed leaves.
	t.Run("approved", func(t *testing.T) {
		f.T = t
		check(t, f.takesOut(f.load(plain.Blob), f.approves(officer, *own)))
	})
}

// The TPM refuses a seed in another place, also when the record says that it belongs there.
func TestSeedStaysInItsPlace(t *testing.T) {
	m, f := newVictim(t)
	sealed, _, err := m.GenerateSeed(t.Context(), home, hsm.SHA1, nil)
	check(t, err)
	elsewhere := home
	elsewhere.Account = "mallory"
	moved := sealed
	sum := sha256.Sum256(sealed.Tagged(elsewhere))
	moved.Tag = sum[:]
	_, err = m.MAC(t.Context(), []hsm.Evaluation{{Binding: elsewhere, Seed: moved, Messages: [][]byte{{1}}}})
	if !errors.Is(err, hsm.ErrTag) || !errors.Is(err, tpm2.TPMRCBadAuth) && !errors.Is(err, tpm2.TPMRCAuthFail) {
		t.Errorf("the seed of another account: %v, want ErrTag from the TPM", err)
	}
	seed, parent := f.load(sealed.Blob), f.at(tpm.BindingAt+1)
	place := home.Place()
	_, err = tpm2.ObjectChangeAuth{
		ObjectHandle: tpm2.AuthHandle{Handle: seed.Handle, Name: seed.Name, Auth: tpm2.PasswordAuth(place[:])},
		ParentHandle: parent, NewAuth: tpm2.TPM2BAuth{Buffer: []byte("mallory")},
	}.Execute(f.tpm)
	if err == nil {
		t.Error("a thief moved a seed to another account")
	}
}

// An attacker who joins with the package of another gets nothing.
func TestPackageOpensInOneTPM(t *testing.T) {
	donor, _ := newVictim(t)
	joiner, thieves := swtpm.New(t), swtpm.New(t)
	m := hsmtest.Start(t, rigOf(joiner), open(t, joiner), hsm.PoolConfig{})
	transport, err := m.CreateTransportKey(t.Context())
	check(t, err)
	donor.Trust(t, transport)
	pack, err := donor.ExportTo(t.Context(), transport, hsm.AllKeys)
	check(t, err)
	other := hsmtest.Start(t, rigOf(thieves), open(t, thieves), hsm.PoolConfig{})
	own, err := other.CreateTransportKey(t.Context())
	check(t, err)
	sum := sha256.Sum256(own)
	pack.Recipient = sum[:] // so that only the TPM can refuse
	if err := other.ImportFrom(t.Context(), pack); !errors.Is(err, tpm2.TPMRCIntegrity) && !errors.Is(err, tpm2.TPMRCValue) {
		t.Errorf("another TPM takes the package in: %v", err)
	}
}

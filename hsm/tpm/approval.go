package tpm

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm"
)

// approvalRef is the policyRef of approvals. It separates them from everything else that the approval key signs.
const approvalRef = "strongroom/approval/v1"

// approval permits duplicating objects to one new parent key. It holds the TPM's ticket for a verified signature by the
// approval key, the security officer's key that decides where the cluster's keys may go.
type approval struct {
	policy  []byte // see duplicationPolicy
	officer tpm2.TPM2BName
	ticket  tpm2.TPMTTKVerified
}

// policyDigest computes the digest of a policy with these steps.
func policyDigest(steps ...tpm2.PolicyCommand) ([]byte, error) {
	calculator, err := tpm2.NewPolicyCalculator(tpm2.TPMAlgSHA256)
	for _, step := range steps {
		if err == nil {
			err = step.Update(calculator)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("computing a policy: %w", err)
	}
	return calculator.Hash().Digest, nil
}

// duplicationPolicy returns the policy that lets an object go to one new parent.
func duplicationPolicy(parent tpm2.TPM2BName) ([]byte, error) {
	return policyDigest(tpm2.PolicyDuplicationSelect{NewParentName: parent})
}

// orPolicyDigest returns the policy that is met when one of two is.
func orPolicyDigest(one, other []byte) ([]byte, error) {
	return policyDigest(orPolicyCommand(one, other))
}

func orPolicyCommand(one, other []byte) tpm2.PolicyOr {
	return tpm2.PolicyOr{PHashList: tpm2.TPMLDigest{Digests: []tpm2.TPM2BDigest{{Buffer: one}, {Buffer: other}}}}
}

// approvalPolicy returns the public area of the approval key (the security officer's signing key), and the policy of
// the cluster's keys and seeds. That policy allows duplication only to a parent that the approval key has signed for.
func approvalPolicy(key *ecdsa.PublicKey) (officer tpm2.TPMTPublic, policy []byte, err error) {
	if officer, err = verifyingKeyTemplate(key); err != nil {
		return officer, nil, err
	}
	name, err := tpm2.ObjectName(&officer)
	if err != nil {
		return officer, nil, fmt.Errorf("reading the approval key: %w", err)
	}
	policy, err = policyDigest(tpm2.PolicyAuthorize{PolicyRef: tpm2.TPM2BDigest{Buffer: []byte(approvalRef)}, KeySign: *name})
	return officer, policy, err
}

// parseTransportKey returns the public area that a transport key has in its TPM.
func parseTransportKey(pkix []byte) (tpm2.TPMTPublic, error) {
	parsed, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return tpm2.TPMTPublic{}, fmt.Errorf("reading a transport key: %w", err)
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	if !ok || key.Curve.Params().BitSize != 256 {
		return tpm2.TPMTPublic{}, errors.New("reading a transport key: it must be P-256; " +
			"either all nodes of a cluster use a TPM, or none does")
	}
	b, err := key.Bytes()
	if err != nil {
		return tpm2.TPMTPublic{}, fmt.Errorf("reading a transport key: %w", err)
	}
	return transportKeyTemplate(parsePoint(b)), nil
}

// resolveNewParent returns the public area of the key (PKIX DER) to which objects are to be duplicated. That key is
// either one of this TPM's wrapping keys, when objects are re-wrapped, or another TPM's transport key.
func (l link) resolveNewParent(pkix []byte) (tpm2.TPMTPublic, error) {
	handles, err := l.listHandles(bindingHandle + 1)
	if err != nil {
		return tpm2.TPMTPublic{}, err
	}
	for _, h := range handles {
		if h > bindingHandle+maxVersion {
			break
		}
		key, err := l.findPersistentKey(h)
		if err != nil {
			return tpm2.TPMTPublic{}, err
		}
		if own, err := marshalPKIX(key.public); err == nil && bytes.Equal(own, pkix) {
			return key.public, nil
		}
	}
	return parseTransportKey(pkix)
}

// approvalDigest returns the policy that allows duplication to a new parent, and the digest that the security officer
// signs to approve that policy. The TPM prescribes the digest's form.
func approvalDigest(parent tpm2.TPMTPublic) (policy, digest []byte, err error) {
	name, err := tpm2.ObjectName(&parent)
	if err != nil {
		return nil, nil, fmt.Errorf("reading a transport key: %w", err)
	}
	if policy, err = duplicationPolicy(*name); err != nil {
		return nil, nil, err
	}
	sum := sha256.Sum256(append(policy[:len(policy):len(policy)], approvalRef...))
	return policy, sum[:], nil
}

// TrustTransportKey approves sending the cluster's keys to a transport key (P-256, PKIX DER). It signs that with
// officer, which must be the private half of c.Approval, and stores the signature in the TPM for the next ExportTo or
// StartResealing. It may be called while a node uses the TPM.
func TrustTransportKey(_ context.Context, c Config, officer crypto.Signer, pkix []byte) (err error) {
	if err := c.Validate(); err != nil {
		return err
	}
	if !c.Approval.Equal(officer.Public()) {
		return errors.New("approving a transport key: the given private key doesn't match the approval key " +
			"(a public key) in the configuration")
	}
	l, err := dialShared(c.Path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := l.loadOwnerPassword(c.OwnerPassword); err != nil {
		return err
	}

	parent, err := l.resolveNewParent(pkix)
	if err != nil {
		return err
	}
	_, digest, err := approvalDigest(parent)
	if err != nil {
		return err
	}
	der, err := officer.Sign(rand.Reader, digest, crypto.SHA256)
	if err != nil {
		return fmt.Errorf("approving a transport key: %w", err)
	}

	var signature ecdsaSignature
	if _, err := asn1.Unmarshal(der, &signature); err != nil {
		return fmt.Errorf("approving a transport key: %w", err)
	}
	content := make([]byte, 64)
	signature.R.FillBytes(content[:32])
	signature.S.FillBytes(content[32:])
	if err := l.deleteIndex(approvalIndex); err != nil {
		return err
	}
	return l.defineAndWriteIndex(approvalIndex, content)
}

// verifyApproval reads the approval of a new parent and has the TPM verify it. Without one, the error is hsm.ErrUntrusted.
func (b *Backend) verifyApproval(parent tpm2.TPMTPublic) (*approval, error) {
	policy, digest, err := approvalDigest(parent)
	if err != nil {
		return nil, err
	}
	_, signature, err := b.tpm.readIndex(approvalIndex)
	if errors.Is(err, hsm.ErrNoKey) {
		return nil, fmt.Errorf("looking for the approval of a transport key: %w", hsm.ErrUntrusted)
	}
	if err != nil {
		return nil, err
	}
	officer, err := b.tpm.loadExternalKey(b.officer, tpm2.TPMRHOwner)
	if err != nil {
		return nil, err
	}
	defer b.tpm.flush(officer.handle)

	r, err := tpm2.VerifySignature{
		KeyHandle: officer.namedHandle(), Digest: tpm2.TPM2BDigest{Buffer: digest},
		Signature: tpm2.TPMTSignature{
			SigAlg: tpm2.TPMAlgECDSA,
			Signature: tpm2.NewTPMUSignature(tpm2.TPMAlgECDSA, &tpm2.TPMSSignatureECC{
				Hash:       tpm2.TPMAlgSHA256,
				SignatureR: tpm2.TPM2BECCParameter{Buffer: signature[:32]}, SignatureS: tpm2.TPM2BECCParameter{Buffer: signature[32:]},
			}),
		},
	}.Execute(b.tpm)
	if errors.Is(err, tpm2.TPMRCSignature) {
		return nil, fmt.Errorf("verifying the approval of a transport key: it was signed for a different key: %w",
			hsm.ErrUntrusted)
	}
	if err != nil {
		return nil, fmt.Errorf("verifying the approval of a transport key: %w", err)
	}
	return &approval{policy: policy, officer: officer.name, ticket: r.Validation}, nil
}

// loadExternalKey loads a public key that is not in the TPM. The caller flushes it.
func (l link) loadExternalKey(public tpm2.TPMTPublic, hierarchy tpm2.TPMIRHHierarchy) (object, error) {
	r, err := tpm2.LoadExternal{InPublic: tpm2.New2B(public), Hierarchy: hierarchy}.Execute(l)
	if err != nil {
		return object{}, fmt.Errorf("loading a public key: %w", err)
	}
	return object{handle: r.ObjectHandle, name: r.Name, public: public}, nil
}

// duplicate exports an object to a new parent, with TPM2_Duplicate. That needs an approval or, to send a seed to its
// device, the policy for that device with which the seed was created.
func (b *Backend) duplicate(o, parent object, a *approval, device []byte) (sealedObject, error) {
	session := b.newDuplicationSession(o.name, parent.name, a, device)
	defer b.tpm.flushSession(session)
	return b.tpm.duplicateInSession(o, parent, session)
}

// newDuplicationSession returns a policy session that authorises one TPM2_Duplicate. It starts with that command, or
// earlier with its Init. The caller flushes it.
func (b *Backend) newDuplicationSession(name, parent tpm2.TPM2BName, a *approval, device []byte) tpm2.Session {
	satisfyPolicy := func(t transport.TPM, session tpm2.TPMISHPolicy, _ tpm2.TPM2BNonce) error {
		selection := tpm2.PolicyDuplicationSelect{PolicySession: session, ObjectName: name, NewParentName: parent}
		_, err := selection.Execute(t)
		if err == nil && a != nil {
			_, err = tpm2.PolicyAuthorize{
				PolicySession: session, ApprovedPolicy: tpm2.TPM2BDigest{Buffer: a.policy},
				PolicyRef: tpm2.TPM2BDigest{Buffer: []byte(approvalRef)}, KeySign: a.officer, CheckTicket: a.ticket,
			}.Execute(t)
		}
		if err == nil && len(device) > 0 {
			or := orPolicyCommand(b.policy, device)
			or.PolicySession = session
			_, err = or.Execute(t)
		}
		return err
	}
	return tpm2.Policy(tpm2.TPMAlgSHA256, nonceSize, satisfyPolicy)
}

// flushSession unloads a session for one command, unless that command has ended it.
func (l link) flushSession(session tpm2.Session) {
	if session.Handle() != tpm2.TPMRHNull {
		l.flush(session.Handle())
	}
}

func (l link) duplicateInSession(o, parent object, session tpm2.Session) (sealedObject, error) {
	r, err := tpm2.Duplicate{
		ObjectHandle: tpm2.AuthHandle{Handle: o.handle, Name: o.name, Auth: session}, NewParentHandle: parent.namedHandle(),
		Symmetric: tpm2.TPMTSymDef{Algorithm: tpm2.TPMAlgNull},
	}.Execute(l)
	if err != nil {
		return sealedObject{}, fmt.Errorf("sealing an object to a new parent: %w", err)
	}
	return sealedObject{Private: r.Duplicate.Buffer, Public: tpm2.Marshal(o.public), Secret: r.OutSymSeed.Buffer}, nil
}

// importDuplicate imports a duplicate under its new parent.
func (l link) importDuplicate(parent object, s sealedObject) (sealedObject, error) {
	r, err := tpm2.Import{
		ParentHandle: parent.parentAuthHandle(tpm2.TPMCCImport), ObjectPublic: s.public2B(),
		Duplicate: tpm2.TPM2BPrivate{Buffer: s.Private}, InSymSeed: tpm2.TPM2BEncryptedSecret{Buffer: s.Secret},
		Symmetric: tpm2.TPMTSymDef{Algorithm: tpm2.TPMAlgNull},
	}.Execute(l)
	if err != nil {
		return sealedObject{}, fmt.Errorf("importing a key object in the TPM: %w", err)
	}
	return sealedObject{Private: r.OutPrivate.Buffer, Public: s.Public, Device: s.Device}, nil
}

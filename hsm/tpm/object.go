package tpm

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"
	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm"
)

// object is a key or a seed in the TPM, either loaded or at a persistent handle.
type object struct {
	handle tpm2.TPMHandle
	name   tpm2.TPM2BName
	public tpm2.TPMTPublic
	pin    []byte // nil: it needs none
}

// describeObject returns an object that isn't loaded, with the name that a TPM will give it.
func describeObject(public tpm2.TPMTPublic) (object, error) {
	name, err := tpm2.ObjectName(&public)
	if err != nil {
		return object{}, fmt.Errorf("computing the name of a key: %w", err)
	}
	return object{name: *name, public: public}, nil
}

// authHandle authorizes the use of the object with its authorization value.
func (o object) authHandle(auth []byte) tpm2.AuthHandle {
	if o.pin != nil {
		auth = o.pin
	}
	return tpm2.AuthHandle{Handle: o.handle, Name: o.name, Auth: tpm2.PasswordAuth(auth)}
}

// parentAuthHandle authorizes a command that has the object as a parent.
func (o object) parentAuthHandle(command tpm2.TPMCC) tpm2.AuthHandle {
	if o.public.ObjectAttributes.UserWithAuth {
		return o.authHandle(nil)
	}
	return tpm2.AuthHandle{Handle: o.handle, Name: o.name, Auth: tpm2.Policy(tpm2.TPMAlgSHA256, nonceSize,
		func(l transport.TPM, session tpm2.TPMISHPolicy, _ tpm2.TPM2BNonce) error {
			_, err := tpm2.PolicyCommandCode{PolicySession: session, Code: command}.Execute(l)
			if err == nil {
				or := orPolicyCommand(importPolicy, loadPolicy)
				or.PolicySession = session
				_, err = or.Execute(l)
			}
			if err == nil {
				_, err = tpm2.PolicyAuthValue{PolicySession: session}.Execute(l)
			}
			return err
		}, tpm2.Auth(o.pin))}
}

func (o object) namedHandle() tpm2.NamedHandle {
	return tpm2.NamedHandle{Handle: o.handle, Name: o.name}
}

// publicKey is the public half of a P-256 key.
func (o object) publicKey() (*ecdsa.PublicKey, error) { return parseP256Key(o.public) }

func parseP256Key(public tpm2.TPMTPublic) (*ecdsa.PublicKey, error) {
	point, err := public.Unique.ECC()
	if err != nil {
		return nil, fmt.Errorf("reading a public key: %w", err)
	}
	return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), marshalPoint(point))
}

// marshalPoint returns the uncompressed form of a point, 65 bytes.
func marshalPoint(p *tpm2.TPMSECCPoint) []byte {
	b := make([]byte, 65)
	b[0] = 4
	if x, y := p.X.Buffer, p.Y.Buffer; len(x) <= 32 && len(y) <= 32 {
		copy(b[33-len(x):], x)
		copy(b[65-len(y):], y)
	}
	return b
}

// parsePoint converts an uncompressed P-256 point, of 65 bytes, to the TPM's form.
func parsePoint(b []byte) tpm2.TPMSECCPoint {
	return tpm2.TPMSECCPoint{X: tpm2.TPM2BECCParameter{Buffer: b[1:33]}, Y: tpm2.TPM2BECCParameter{Buffer: b[33:65]}}
}

// sealedObject is an object outside of the TPM. Only its parent opens it.
type sealedObject struct {
	Private []byte `cbor:"1,keyasint"`           // TPM2B_PRIVATE
	Public  []byte `cbor:"2,keyasint"`           // TPMT_PUBLIC
	Secret  []byte `cbor:"3,keyasint,omitempty"` // of a duplicate: TPM2B_ENCRYPTED_SECRET
	Device  []byte `cbor:"4,keyasint,omitempty"` // of a device's seed: the policy under which it may go there
}

func (s sealedObject) marshal() []byte {
	b, err := cbor.Marshal(s)
	if err != nil {
		panic(err) // byte strings can be encoded
	}
	return b
}

func parseSealedObject(blob []byte) (s sealedObject, err error) {
	if err := cbor.Unmarshal(blob, &s); err != nil {
		return s, fmt.Errorf("reading a sealed object: %w", err)
	}
	return s, nil
}

func (s sealedObject) publicArea() (*tpm2.TPMTPublic, error) {
	public, err := tpm2.Unmarshal[tpm2.TPMTPublic](s.Public)
	if err != nil {
		return nil, fmt.Errorf("reading a sealed object: %w", err)
	}
	return public, nil
}

func (s sealedObject) public2B() tpm2.TPM2BPublic { return tpm2.BytesAs2B[tpm2.TPMTPublic](s.Public) }

// createObject makes an object under a parent. data is the secret to import, or nil if the TPM is to generate one. It
// is sent to the TPM encrypted, because an attacker can listen on the chip's bus.
func (l link) createObject(parent object, template tpm2.TPMTPublic, auth, data []byte) (sealedObject, error) {
	if data == nil {
		return l.createObjectInSessions(parent, template, auth, nil)
	}

	encrypting := tpm2.HMAC(tpm2.TPMAlgSHA256, nonceSize, tpm2.AESEncryption(128, tpm2.EncryptIn),
		tpm2.Salted(parent.handle, parent.public))
	return l.createObjectInSessions(parent, template, auth, data, encrypting)
}

// createObjectInSessions is createObject with the caller's sessions. Without one, data crosses the bus in clear.
func (l link) createObjectInSessions(
	parent object, template tpm2.TPMTPublic, auth, data []byte, sessions ...tpm2.Session,
) (sealedObject, error) {
	sensitive := &tpm2.TPMSSensitiveCreate{UserAuth: tpm2.TPM2BAuth{Buffer: auth}}
	if data != nil {
		sensitive.Data = tpm2.NewTPMUSensitiveCreate(&tpm2.TPM2BSensitiveData{Buffer: data})
	}

	r, err := tpm2.Create{
		ParentHandle: parent.authHandle(nil), InPublic: tpm2.New2B(template),
		InSensitive: tpm2.TPM2BSensitiveCreate{Sensitive: sensitive},
	}.Execute(l, sessions...)
	if err != nil {
		return sealedObject{}, fmt.Errorf("making a key object in the TPM: %w", err)
	}
	return sealedObject{Private: r.OutPrivate.Buffer, Public: r.OutPublic.Bytes()}, nil
}

// loadObject opens an object with its parent. The caller flushes it.
func (l link) loadObject(parent object, s sealedObject) (object, error) {
	public, err := s.publicArea()
	if err != nil {
		return object{}, err
	}
	r, err := tpm2.Load{
		ParentHandle: parent.parentAuthHandle(tpm2.TPMCCLoad), InPrivate: tpm2.TPM2BPrivate{Buffer: s.Private},
		InPublic: s.public2B(),
	}.Execute(l)
	if err != nil {
		return object{}, fmt.Errorf("loading a key object in the TPM: %w", err)
	}
	return object{handle: r.ObjectHandle, name: r.Name, public: *public}, nil
}

// createPrimary makes an object from the owner's seed: the same template gives the same object, until the TPM is cleared. The
// caller flushes it.
func (l link) createPrimary(template tpm2.TPMTPublic) (object, error) {
	r, err := tpm2.CreatePrimary{PrimaryHandle: l.OwnerAuth(), InPublic: tpm2.New2B(template)}.Execute(l)
	if errors.Is(err, tpm2.TPMRCBadAuth) {
		return object{}, fmt.Errorf("making a primary object: %w", errOwnerPassword)
	}
	if err != nil {
		return object{}, fmt.Errorf("making a primary object: %w", explainHierarchy(err))
	}
	public, err := r.OutPublic.Contents()
	if err != nil {
		return object{}, fmt.Errorf("making a primary object: %w", err)
	}
	return object{handle: r.ObjectHandle, name: r.Name, public: *public}, nil
}

// findPersistentKey finds the object at a persistent handle: hsm.ErrNoKey when there is none.
func (l link) findPersistentKey(handle tpm2.TPMHandle) (object, error) {
	r, err := tpm2.ReadPublic{ObjectHandle: handle}.Execute(l)
	if errors.Is(err, tpm2.TPMRCHandle) {
		return object{}, fmt.Errorf("finding the key at %#x: %w", uint32(handle), hsm.ErrNoKey)
	}
	if err != nil {
		return object{}, fmt.Errorf("finding the key at %#x: %w", uint32(handle), err)
	}
	public, err := r.OutPublic.Contents()
	if err != nil {
		return object{}, fmt.Errorf("reading the key at %#x: %w", uint32(handle), err)
	}
	return object{handle: handle, name: r.Name, public: *public}, nil
}

// persist loads an object and has the TPM keep it.
func (l link) persist(parent object, s sealedObject, at tpm2.TPMHandle) (object, error) {
	o, err := l.loadObject(parent, s)
	if err != nil {
		return object{}, err
	}
	defer l.flush(o.handle)
	err = l.displacePlaceholders(func() error {
		return retryDelayedWrite(func() error { return l.evictControl(o, at) })
	})
	if errors.Is(err, tpm2.TPMRCNVSpace) {
		return object{}, errors.New("storing a key permanently: the TPM's memory is full. " + seeFullTPM)
	}
	if errors.Is(err, tpm2.TPMRCNVDefined) {
		err = foreignKeyError(at)
	}
	if err != nil {
		return object{}, fmt.Errorf("storing a key permanently: %w", err)
	}
	o.handle = at
	return o, nil
}

// evictControl stores a loaded key at a persistent handle, or destroys a key that is stored there.
func (l link) evictControl(key object, at tpm2.TPMHandle) error {
	_, err := tpm2.EvictControl{Auth: l.OwnerAuth(), ObjectHandle: key.namedHandle(), PersistentHandle: at}.Execute(l)
	return err
}

// destroyOwnKey destroys a persistent key of ours, if it is there.
func (l link) destroyOwnKey(at tpm2.TPMHandle) error {
	o, err := l.findOwnKey(at)
	if errors.Is(err, hsm.ErrNoKey) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := l.evictControl(o, at); err != nil {
		return fmt.Errorf("destroying the key at %#x: %w", uint32(at), err)
	}
	return nil
}

// maxHMAC is the longest message, in bytes, for a single HMAC command. It is TPM_PT_INPUT_BUFFER, and no TPM has less.
const maxHMAC = 1024

// computeHMAC computes a MAC. The object's template says with which hash.
func (l link) computeHMAC(key object, auth, message []byte) ([]byte, error) {
	if len(message) <= maxHMAC {
		r, err := tpm2.Hmac{
			Handle: key.authHandle(auth), Buffer: tpm2.TPM2BMaxBuffer{Buffer: message}, HashAlg: tpm2.TPMAlgNull,
		}.Execute(l)
		if err != nil {
			return nil, fmt.Errorf("computing a MAC: %w", err)
		}
		return r.OutHMAC.Buffer, nil
	}

	started, err := tpm2.HmacStart{Handle: key.authHandle(auth), HashAlg: tpm2.TPMAlgNull}.Execute(l)
	if err != nil {
		return nil, fmt.Errorf("beginning a MAC: %w", err)
	}
	sequence := tpm2.AuthHandle{Handle: started.SequenceHandle, Auth: tpm2.PasswordAuth(nil)}
	for ; len(message) > maxHMAC; message = message[maxHMAC:] {
		part := tpm2.TPM2BMaxBuffer{Buffer: message[:maxHMAC]}
		if _, err := (tpm2.SequenceUpdate{SequenceHandle: sequence, Buffer: part}).Execute(l); err != nil {
			l.flush(started.SequenceHandle)
			return nil, fmt.Errorf("computing a MAC: %w", err)
		}
	}

	r, err := tpm2.SequenceComplete{SequenceHandle: sequence, Buffer: tpm2.TPM2BMaxBuffer{Buffer: message}}.Execute(l)
	if err != nil {
		l.flush(started.SequenceHandle)
		return nil, fmt.Errorf("computing a MAC: %w", err)
	}
	return r.Result.Buffer, nil
}

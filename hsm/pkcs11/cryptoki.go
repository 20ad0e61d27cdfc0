//go:build cgo

package pkcs11

import (
	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm/internal/activity"
)

// cryptoki has the PKCS#11 functions that we use. It counts each call, so that a slow module isn't taken for a dead
// one. It doesn't embed the binding, because a call that isn't counted could hang unnoticed.
type cryptoki struct {
	binding *pkcs11.Ctx
	meter   activity.Meter
}

type (
	sessionHandle = pkcs11.SessionHandle
	objectHandle  = pkcs11.ObjectHandle
)

// Activity returns the count of the library's calls, by which an hsm.Pool tells whether the module still answers.
func (b *Backend) Activity() *activity.Meter { return &b.lib.ctx.meter }

func (c *cryptoki) Initialize(option pkcs11.InitializeOption) error {
	defer c.meter.Begin(activity.Lengthy).End()
	return c.binding.Initialize(option)
}

func (c *cryptoki) Finalize() error {
	defer c.meter.Begin(activity.Lengthy).End()
	return c.binding.Finalize()
}

func (c *cryptoki) GetSlotList(tokenPresent bool) ([]uint, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetSlotList(tokenPresent)
}

func (c *cryptoki) GetTokenInfo(slot uint) (pkcs11.TokenInfo, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetTokenInfo(slot)
}

func (c *cryptoki) GetMechanismList(slot uint) ([]*pkcs11.Mechanism, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetMechanismList(slot)
}

func (c *cryptoki) GetMechanismInfo(slot uint, mechanism []*pkcs11.Mechanism) (pkcs11.MechanismInfo, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetMechanismInfo(slot, mechanism)
}

func (c *cryptoki) OpenSession(slot, flags uint) (sessionHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.OpenSession(slot, flags)
}

func (c *cryptoki) CloseSession(session sessionHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.CloseSession(session)
}

func (c *cryptoki) GetSessionInfo(session sessionHandle) (pkcs11.SessionInfo, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetSessionInfo(session)
}

func (c *cryptoki) Logout(session sessionHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.Logout(session)
}

func (c *cryptoki) CreateObject(session sessionHandle, template []*pkcs11.Attribute) (objectHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.CreateObject(session, template)
}

func (c *cryptoki) CopyObject(
	session sessionHandle, object objectHandle, template []*pkcs11.Attribute,
) (objectHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.CopyObject(session, object, template)
}

func (c *cryptoki) DestroyObject(session sessionHandle, object objectHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.DestroyObject(session, object)
}

func (c *cryptoki) GetAttributeValue(
	session sessionHandle, object objectHandle, template []*pkcs11.Attribute,
) ([]*pkcs11.Attribute, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GetAttributeValue(session, object, template)
}

func (c *cryptoki) SetAttributeValue(session sessionHandle, object objectHandle, template []*pkcs11.Attribute) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.SetAttributeValue(session, object, template)
}

func (c *cryptoki) FindObjectsInit(session sessionHandle, template []*pkcs11.Attribute) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.FindObjectsInit(session, template)
}

func (c *cryptoki) FindObjects(session sessionHandle, limit int) ([]objectHandle, bool, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.FindObjects(session, limit)
}

func (c *cryptoki) FindObjectsFinal(session sessionHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.FindObjectsFinal(session)
}

func (c *cryptoki) EncryptInit(session sessionHandle, mechanism []*pkcs11.Mechanism, key objectHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.EncryptInit(session, mechanism, key)
}

func (c *cryptoki) Encrypt(session sessionHandle, data []byte) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.Encrypt(session, data)
}

func (c *cryptoki) DecryptInit(session sessionHandle, mechanism []*pkcs11.Mechanism, key objectHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.DecryptInit(session, mechanism, key)
}

func (c *cryptoki) Decrypt(session sessionHandle, data []byte) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.Decrypt(session, data)
}

func (c *cryptoki) SignInit(session sessionHandle, mechanism []*pkcs11.Mechanism, key objectHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.SignInit(session, mechanism, key)
}

func (c *cryptoki) Sign(session sessionHandle, data []byte) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.Sign(session, data)
}

func (c *cryptoki) SignRecoverInit(session sessionHandle, mechanism []*pkcs11.Mechanism, key objectHandle) error {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.SignRecoverInit(session, mechanism, key)
}

func (c *cryptoki) SignRecover(session sessionHandle, data []byte) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.SignRecover(session, data)
}

func (c *cryptoki) GenerateRandom(session sessionHandle, length int) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GenerateRandom(session, length)
}

func (c *cryptoki) GenerateKey(
	session sessionHandle, mechanism []*pkcs11.Mechanism, template []*pkcs11.Attribute,
) (objectHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.GenerateKey(session, mechanism, template)
}

func (c *cryptoki) GenerateKeyPair(
	session sessionHandle, mechanism []*pkcs11.Mechanism, public, private []*pkcs11.Attribute,
) (objectHandle, objectHandle, error) {
	defer c.meter.Begin(activity.Lengthy).End()
	return c.binding.GenerateKeyPair(session, mechanism, public, private)
}

func (c *cryptoki) WrapKey(
	session sessionHandle, mechanism []*pkcs11.Mechanism, wrapper, key objectHandle,
) ([]byte, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.WrapKey(session, mechanism, wrapper, key)
}

func (c *cryptoki) UnwrapKey(
	session sessionHandle, mechanism []*pkcs11.Mechanism, wrapper objectHandle, blob []byte, template []*pkcs11.Attribute,
) (objectHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.UnwrapKey(session, mechanism, wrapper, blob, template)
}

func (c *cryptoki) DeriveKey(
	session sessionHandle, mechanism []*pkcs11.Mechanism, base objectHandle, template []*pkcs11.Attribute,
) (objectHandle, error) {
	defer c.meter.Begin(activity.Ordinary).End()
	return c.binding.DeriveKey(session, mechanism, base, template)
}

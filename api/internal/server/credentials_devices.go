package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// deviceParams are how trusted devices compute their codes.
var deviceParams = otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30}

// validateNewDevice checks a device that is to become trusted, before anything is made for it.
func validateNewDevice(field string, d *wire.Device) error {
	if d.ID != "" {
		return invalidField(field+".id", "must be absent: the device is new")
	}
	if _, _, err := node.ParseDeviceKey(d.PublicKey); err != nil {
		return invalidField(field+".public_key", "must be a P-256 key, PKIX DER in base64")
	}
	if err := validatePush(field+".push", d.Push); err != nil {
		return err
	}
	return validateTexts(field+".name", d.Name, field+".model", d.Model, field+".serial", d.Serial, field+".kind", d.Kind,
		field+".platform", d.Platform, field+".system_version", d.SystemVersion)
}

// deviceKeyDigest returns a short hash of a new device's public key, by which a retry of the request is recognised.
func deviceKeyDigest(d *wire.Device) uint64 {
	sum := sha256.Sum256(d.PublicKey)
	return binary.BigEndian.Uint64(sum[:])
}

func (a *API) addDevice(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	if err := validateNewDevice("device", r.Device); err != nil {
		return nil, err
	}

	k, err := a.newDeviceWithoutSeed(r.Name, r.Device)
	if err != nil {
		return nil, err
	}

	wants, err := a.isOnlySeedMissing(ctx, c, k, account.SealedDoor)
	if err == nil && wants {
		err = a.addDeviceSeedAndCertificate(ctx, c, k)
	}
	if err != nil {
		return nil, err
	}

	answer, err := a.commitNewCredential(ctx, c, account.Command{Enrol: c.enrolCommand(k, account.SealedDoor)})
	if err != nil {
		return nil, err
	}
	answer.Issued, err = a.issueDeviceBinding(ctx, c, answer.Issued.Credential)
	return answer, err
}

// newDeviceCredential makes a credential for a device.
func (a *API) newDeviceCredential(ctx context.Context, c *call, name string, d *wire.Device) (*account.Credential, error) {
	k, err := a.newDeviceWithoutSeed(name, d)
	if err != nil {
		return nil, err
	}
	return k, a.addDeviceSeedAndCertificate(ctx, c, k)
}

// newDeviceWithoutSeed creates a device's credential without the seed and the certificate, which the module makes.
func (a *API) newDeviceWithoutSeed(name string, d *wire.Device) (*account.Credential, error) {
	id, err := a.node.NewID()
	k := &account.Credential{
		ID: id, Kind: account.Device, Params: deviceParams, SeedVersion: 1, PublicKey: d.PublicKey,
		Name: cmp.Or(name, d.Name), Model: d.Model, Serial: d.Serial, Platform: d.Platform, SystemVersion: d.SystemVersion,
		Push: d.Push, Locked: d.Locked,
	}
	return k, err
}

// addDeviceSeedAndCertificate adds a new seed to a device's credential, and a certificate for the device's key. It adds
// two encrypted copies of the seed: one for the cluster to store, and one that only the device can decrypt.
func (a *API) addDeviceSeedAndCertificate(ctx context.Context, c *call, k *account.Credential) error {
	key, recipient, err := node.ParseDeviceKey(k.PublicKey)
	if err != nil {
		return err
	}
	sealed, envelope, err := a.node.Pool.GenerateSeed(ctx, machine.Binding(c.Tenant, c.Account, k), hsm.SHA1, recipient)
	if err != nil {
		return node.ModuleError("making a seed", err)
	}
	if k.Certificate, err = a.node.CertifyDevice(ctx, c.Tenant, k.ID, key); err != nil {
		return err
	}
	k.Seed, k.KeyVersion, k.Envelope = machine.Encode(sealed), sealed.KeyVersion, machine.Encode(envelope)
	return nil
}

// issueDeviceBinding returns a new device's credential id and its encrypted seed. A repeated request gets the same. A
// device that may not show codes gets no seed.
func (a *API) issueDeviceBinding(ctx context.Context, c *call, id string) (*wire.Issued, error) {
	state, policy, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	k := state.Find(id)
	if k == nil {
		return nil, node.ErrNotFound // removed meanwhile
	}

	issued := &wire.Issued{Credential: k.ID, Binding: &wire.Binding{
		Tenant: c.Tenant, Account: c.Account, Credential: k.ID, Version: k.SeedVersion,
	}}
	if !policy.ShowsCodes(k) {
		return issued, nil
	}

	var e hsm.Envelope
	if err := machine.Decode(k.Envelope, &e); err != nil {
		return nil, err
	}
	issued.Binding.Ephemeral, issued.Binding.Wrapped, issued.Binding.Format = e.Ephemeral, e.Wrapped, e.Format
	return issued, nil
}

// verifyDevice checks whether a device is trusted, by its signature over a challenge. The answer is the same for a
// removed device, for another account's device, and for a signature by the wrong key.
//
// It ignores the Idempotency-Key, so each request is verified and logged anew. Only an existing account could remember
// that key, so a repeated request would reveal whether the account exists.
func (a *API) verifyDevice(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	s := r.Signed
	c.IdempotencyKey = ""
	result, err := a.commitCommand(ctx, c, account.Command{CheckDevice: &account.CheckDevice{
		Device: s.By, Challenge: s.Challenge, Time: account.Time(s.TimeMS), Signature: s.Signature, Session: c.session,
		KeptRecovery: c.keptRecovery,
	}})
	if result.Outcome == account.NotFound || result.Outcome == account.BadSignature || result.Outcome == account.RefusedByPolicy {
		result.Outcome = account.Wrong
	}
	return a.attemptAnswer(c, result, err)
}

func wireDevice(p account.Policy, k *account.Credential) wire.Credential {
	d := &wire.Device{
		Model: k.Model, Platform: k.Platform, SystemVersion: k.SystemVersion, Serial: k.Serial, Certificate: k.Certificate,
		ShowsCodes: p.ShowsCodes(k), SignedInAt: node.Moment(k.Presence.Since),
		SeenAt: node.Moment(max(k.Presence.Seen, k.LastUsed)), HasPush: k.Push != "", Locked: k.Locked,
	}
	if k.Presence.State != account.PresenceUnknown {
		in := k.Presence.State == account.SignedIn
		d.SignedIn = &in
	}
	return wire.Credential{
		ID: k.ID, Kind: wire.KindDevice, Name: k.Name, State: wire.StateActive, AddedAt: node.Moment(k.Added),
		UsedAt: node.Moment(k.LastUsed), DriftSeconds: driftSeconds(k), Device: d,
	}
}

func wireLostDevice(l *account.LostDevice) wire.Credential {
	w := wire.Credential{
		ID: l.ID, Kind: wire.KindDevice, Name: l.Name, State: wire.StateLost, AddedAt: node.Moment(l.Added),
		UsedAt: node.Moment(l.LastUsed), ReportedAt: node.Moment(l.At),
		Device: &wire.Device{Model: l.Model, Platform: l.Platform, SystemVersion: l.SystemVersion, Serial: l.Serial},
	}
	if l.Passkey {
		w.Kind, w.Device = wire.KindPasskey, nil
	}
	if l.Erased {
		w.State = wire.StateErased
	}
	return w
}

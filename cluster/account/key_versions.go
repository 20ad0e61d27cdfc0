package account

import (
	"bytes"
	"slices"
)

// Rotation says which version of three cluster keys is in use: the key that computes sent codes, the MAC key for stored
// secrets (the pepper), and the key that signs trusted browsers' tokens. They are rotated together. In all fields and
// results of this file, version 0 is the first one.
type Rotation struct {
	Version  uint32 `cbor:"1,keyasint,omitempty"`
	Previous uint32 `cbor:"2,keyasint,omitempty"`
	// AfterTheft is the newest version that has replaced stolen keys; 0: none has.
	AfterTheft uint32 `cbor:"3,keyasint,omitempty"`
}

// KeyVersions records which of an account's codes and tokens were made before a key rotation, and with which key
// version. It doesn't depend on a clock.
type KeyVersions struct {
	Present uint32 `cbor:"1,keyasint,omitempty"`
	// Former is the key version of the codes with sequence numbers up to LastCode and LastStepCode.
	Former       uint32 `cbor:"2,keyasint,omitempty"`
	LastCode     uint32 `cbor:"3,keyasint,omitempty"`
	LastStepCode uint32 `cbor:"4,keyasint,omitempty"`

	Tokens []FormerToken `cbor:"5,keyasint,omitempty"`
}

// FormerToken records the version of the MAC key (the pepper) for a link's or a grant's token that was issued before a
// key rotation.
type FormerToken struct {
	Nonce  []byte `cbor:"1,keyasint"` // the link, or Grant.Random
	Pepper uint32 `cbor:"2,keyasint,omitempty"`
}

// EnterRotation returns the state as adjusted for the key rotation. As with Enter, each read does this, until the
// next write stores the result.
//
// All trusted browsers are revoked. Codes that were already sent, and the owner's veto links, go on working with the
// old keys. Grants and the link that turns two-factor protection off go on working too, unless the old keys were
// stolen: the thief could compute their tokens.
func (s *State) EnterRotation(rotation Rotation) *State {
	if s == nil || s.KeyVersions.Present >= rotation.Version {
		return s
	}

	next := *s
	next.KeyVersions = KeyVersions{
		Present: rotation.Version, Former: s.KeyVersions.Present, LastCode: s.Channels.Made,
		LastStepCode: s.TwoStep.Made,
	}
	next.Browsers = Browsers{}
	next.liftSuspensions(func(id string) bool { return s.Browser(id) != nil })
	kept := s.VetoLinks(s.Time)
	if rotation.AfterTheft <= s.KeyVersions.Present {
		kept = append(kept, s.Enrolment.Link)
		for _, grant := range s.Access.Grants {
			kept = append(kept, grant.Random)
		}
	}

	for _, nonce := range kept {
		if len(nonce) > 0 {
			next.KeyVersions.Tokens = append(next.KeyVersions.Tokens, FormerToken{nonce, s.KeyVersions.OfToken(nonce)})
		}
	}
	return &next
}

// OfCode returns the version of the key that computes the sent or pushed code with this sequence number.
func (k *KeyVersions) OfCode(number uint32) uint32 {
	if number != 0 && number <= k.LastCode {
		return k.Former
	}
	return k.Present
}

// OfStepCode returns the version of the key that computes the two-step verification code with this sequence number.
func (k *KeyVersions) OfStepCode(number uint32) uint32 {
	if number != 0 && number <= k.LastStepCode {
		return k.Former
	}
	return k.Present
}

// OfToken returns the version of the MAC key (the pepper) that made a link's or a grant's token. nonce is the link, or
// Grant.Random.
func (k *KeyVersions) OfToken(nonce []byte) uint32 {
	for _, token := range k.Tokens {
		if bytes.Equal(token.Nonce, nonce) {
			return token.Pepper
		}
	}
	return k.Present
}

// AppPasswordPeppers lists the versions of the MAC key (the pepper) under which an app password is tried, the present
// one last. The previous one is always among them, so that the time of an answer doesn't tell who has old passwords.
func (s *State) AppPasswordPeppers(rotation Rotation) []uint32 {
	versions := []uint32{rotation.Previous, rotation.Version}
	if s != nil {
		for _, password := range s.AppPasswords.List {
			versions = append(versions, password.Pepper)
		}
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// HasAppPassword reports whether an app password has this MAC.
func (s *State) HasAppPassword(mac []byte) bool {
	return s != nil && s.AppPasswords.indexOfMAC(mac) >= 0
}

// HasSeedMAC reports whether a credential has this SeedMAC.
func (s *State) HasSeedMAC(mac []byte) bool {
	return s != nil && slices.ContainsFunc(s.Credentials, func(k Credential) bool { return bytes.Equal(k.SeedMAC, mac) })
}

// HasNumber reports whether a phone has this sealed number.
func (s *State) HasNumber(sealed string) bool {
	return s != nil && (slices.ContainsFunc(s.Phones, func(p Phone) bool { return p.Number == sealed }) ||
		slices.ContainsFunc(s.TwoStep.Phones, func(p StepPhone) bool { return p.Number == sealed }))
}

// pepperedSecret is a credential that is stored only as MACs: backup codes, a recovery key or an app password.
type pepperedSecret struct {
	id     string
	added  Time
	pepper uint32
}

func (s *State) listPepperedSecrets() (all []pepperedSecret) {
	if codes := &s.BackupCodes; len(codes.Left) > 0 {
		all = append(all, pepperedSecret{BackupCodesID, codes.Added, codes.Pepper})
	}
	if twoStep := &s.TwoStep; len(twoStep.Key) > 0 {
		all = append(all, pepperedSecret{RecoveryKeyID, twoStep.KeyAt, twoStep.KeyPepper})
	}
	for _, password := range s.AppPasswords.List {
		all = append(all, pepperedSecret{password.ID, password.Added, password.Pepper})
	}
	return all
}

// CountSecretsBelow counts the sets of backup codes, recovery keys and app passwords whose MACs were made with a key
// older than this version.
func (s *State) CountSecretsBelow(version uint32) int {
	return len(slices.DeleteFunc(s.listPepperedSecrets(), func(x pepperedSecret) bool { return x.pepper >= version }))
}

// ExposedCredentials returns the ids of the seeds, backup codes, recovery key and app passwords from before a time. A thief with
// the keys of that time can compute the codes of the seeds, and guess at the others offline.
func (s *State) ExposedCredentials(until Time) (ids []string) {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Added < until {
			ids = append(ids, credential.ID)
		}
	}
	for _, secret := range s.listPepperedSecrets() {
		if secret.added < until {
			ids = append(ids, secret.id)
		}
	}
	return ids
}

// ApplyRotation completes a decision about prev in a cluster whose keys have been rotated. A new record gets the
// present version, and each log entry names the version that was used.
func (d *Decision) ApplyRotation(rotation Rotation, prev *State, cmd *Command) {
	if rotation.Version == 0 {
		return
	}
	// the node evaluated an attempt before it knew of the rotation
	if cmd.FingerprintKey != 0 && cmd.FingerprintKey < rotation.Version {
		*d = staleDecision
		return
	}

	if d.Next != nil {
		d.Next.KeyVersions.Present = rotation.Version
	}
	for _, entry := range d.Entries() {
		if entry.Key != CodeKey && entry.Key != PepperKey && entry.Key != deviceTrustKey {
			continue
		}
		entry.KeyVersion = rotation.Version
		if prev != nil && (entry == d.Entry || cmd.Fetch != nil) {
			entry.KeyVersion = max(prev.findUsedKeyVersion(cmd), 1)
		}
	}
}

// findUsedKeyVersion returns the version of the key with which a command's secret was made or compared.
func (s *State) findUsedKeyVersion(cmd *Command) uint32 {
	versions := &s.KeyVersions
	switch {
	case cmd.MakeBackupCodes != nil:
		return cmd.MakeBackupCodes.Pepper
	case cmd.VerifyBackupCode != nil:
		return cmd.VerifyBackupCode.Pepper
	case cmd.CreateAppPassword != nil && len(cmd.CreateAppPassword.Password.MAC) > 0:
		return cmd.CreateAppPassword.Password.Pepper
	case cmd.VerifyAppPassword != nil && s.HasAppPassword(cmd.VerifyAppPassword.MAC):
		return s.AppPasswords.List[s.AppPasswords.indexOfMAC(cmd.VerifyAppPassword.MAC)].Pepper
	case cmd.VerifyTwoStep != nil && cmd.VerifyTwoStep.Recovery:
		return cmd.VerifyTwoStep.Pepper
	case cmd.VerifyTwoStep != nil:
		return versions.OfStepCode(cmd.VerifyTwoStep.Code)
	case cmd.Enter != nil && len(cmd.Enter.Codes) > 0:
		return versions.OfCode(cmd.Enter.Codes[0].N)
	case cmd.Fetch != nil && s.SignIn(cmd.Fetch.SignIn) != nil:
		return versions.OfCode(s.SignIn(cmd.Fetch.SignIn).Code(DeviceChannel(cmd.Fetch.Device)))
	case cmd.VerifyPhone != nil:
		return versions.OfCode(cmd.VerifyPhone.Code)
	case cmd.RecoveryAct != nil && cmd.RecoveryAct.Attempt != nil:
		return versions.OfCode(cmd.RecoveryAct.Attempt.Code)
	case cmd.Veto != nil:
		return versions.OfToken(cmd.Veto.Link)
	case cmd.Unprotect != nil:
		return versions.OfToken(cmd.Unprotect.Link)
	case cmd.RedeemGrant != nil:
		return versions.OfToken(cmd.RedeemGrant.Random)
	}
	return versions.Present
}

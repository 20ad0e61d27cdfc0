package account

import (
	"crypto/sha512"
	"slices"

	"strongroom.internal/hsm/message"
)

// Methods lists the methods that can finish an open sign-in, such as otp or backup_code. The result is never nil.
//
// The list must not reveal whether an account exists. A name without an account gets decoy methods, always the same
// ones. An account without a working factor lists otp, as many of those names do. An account with a trusted device
// always lists backup_code, so that one decoy list matches all such accounts. A suspended account gets the same list as
// if it weren't suspended.
func (s *State) Methods(policy Policy, signIn *SignIn) []string {
	return slices.DeleteFunc(s.listCandidateMethods(policy, signIn), signIn.Limits.Refused.has)
}

func (s *State) listCandidateMethods(policy Policy, signIn *SignIn) []string {
	has, options := s.offeredFactors(policy, signIn), s.Options(policy, signIn)
	methods := []string{}
	if has.passkey && signIn.Challenge != nil {
		methods = append(methods, methodPasskey)
	}
	if has.keysOnly || policy.refusesCodesIn(signIn) {
		return methods
	}

	hasOther := has.passkey || has.backupCodes || options.Devices || len(options.Phones) > 0
	if has.seed || !hasOther {
		methods = append(methods, methodOTP)
	}
	if options.Devices {
		methods = append(methods, methodPush)
	}
	if len(options.Phones) > 0 {
		methods = append(methods, methodPhone)
	}
	if has.backupCodes || options.Devices {
		methods = append(methods, methodBackupCode)
	}
	return methods
}

// factorKinds says which kinds of factor a sign-in offers. Options has its devices and phones.
type factorKinds struct{ seed, passkey, backupCodes, keysOnly bool }

func (s *State) offeredFactors(policy Policy, signIn *SignIn) factorKinds {
	if s.Phantom {
		return s.pretendedFactors(policy)
	}
	return factorKinds{
		seed: slices.ContainsFunc(s.Credentials, func(credential Credential) bool {
			return credential.ID != signIn.Own && !s.isSuspendedItself(credential.ID) &&
				!credential.hasExpired(signIn.Begun) && !policy.refusesWebApp(&credential)
		}),
		passkey:     s.UsablePasskeys(policy) > 0,
		backupCodes: (s.BackupCodes.isFactor() && !s.isSuspendedItself(BackupCodesID)) || s.hasWorkingPass(signIn),
		keysOnly:    s.Passkeys.Only,
	}
}

// pretendedFactors returns the decoy factors of a name without an account. They are derived from its salt, so they are
// always the same for one name but vary between names. So no common combination of factors reveals that an account
// exists.
func (s *State) pretendedFactors(policy Policy) factorKinds {
	bits := digest("strongroom/phantom-factors/v1", string(s.Salt))
	has := factorKinds{seed: true, backupCodes: bits&1 != 0, passkey: policy.PasskeyRPID != "" && bits&2 != 0}
	if has.passkey && s.PretendsApp(policy) {
		has.seed = bits&4 != 0
		has.keysOnly = bits&(8|16) == 0
	}
	return has
}

// Options says where a person can get a code for a sign-in: from a trusted device, or on which phones.
type Options struct {
	Devices bool // a trusted device can allow it, or show a code in its settings; an authenticator is none
	Phones  []PhoneOption
	// Unreachable says that all these devices are web apps without push. They show a sign-in only when somebody opens them.
	Unreachable bool
}

// Options returns the devices and phones from which the person can get a code for the sign-in. To prevent user
// enumeration, a name without an account gets decoys: a device and one phone, always the same one, unless PretendsApp
// is true. A suspended account gets the same answer as if it weren't suspended.
func (s *State) Options(policy Policy, signIn *SignIn) Options {
	options := s.listOptionsWithoutRules(policy, signIn)
	if signIn.Limits.Refused.has(methodOTP) {
		options.Devices, options.Unreachable = false, false
	}
	if signIn.Limits.Refused.has(methodPhone) {
		options.Phones = nil
	}
	return options
}

func (s *State) listOptionsWithoutRules(policy Policy, signIn *SignIn) Options {
	if policy.refusesCodesIn(signIn) {
		return Options{}
	}
	if s.Phantom && !s.PretendsApp(policy) {
		id, masked := s.phantomPhone()
		return Options{Devices: true, Phones: []PhoneOption{{id, masked}}}
	}

	var options Options
	if s.Passkeys.Only {
		return options
	}

	canRing := false
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Kind == Device && credential.ID != signIn.Own &&
			policy.ShowsCodes(credential) && !s.isSuspendedItself(credential.ID) {
			options.Devices, canRing = true, canRing || credential.canRing()
		}
	}

	options.Unreachable = options.Devices && !canRing
	for i := range s.Phones {
		if phone := &s.Phones[i]; s.isPhoneOffered(phone) {
			options.Phones = append(options.Phones, PhoneOption{phone.ID, phone.Masked()})
		}
	}
	return options
}

// PretendsApp reports whether a name without an account imitates an account that has only an authenticator app or
// passkeys. Half of such names do, in a tenant that can have those accounts. So neither of the two usual answers
// reveals that an account exists.
func (s *State) PretendsApp(policy Policy) bool {
	return s.Phantom && (policy.AllowReveal || policy.AllowImport || policy.PasskeyRPID != "") &&
		!policy.BornProtected &&
		digest("strongroom/phantom-app/v1", string(s.Salt))&1 == 1
}

// RecoveryPhones are the phones to which a code can be sent. A name without an account pretends to have one.
func (s *State) RecoveryPhones(policy Policy) []PhoneOption {
	return s.Options(policy, &SignIn{}).Phones
}

// PasskeyHandles returns the credential ids of the account's passkeys, for somebody who isn't authenticated yet. A name
// without passkeys gets one or two decoys, always the same, of lengths that common authenticators use.
func (s *State) PasskeyHandles(policy Policy) (handles [][]byte) {
	for i := range s.Passkeys.List {
		if passkey := &s.Passkeys.List[i]; passkey.RPID == policy.PasskeyRPID {
			handles = append(handles, passkey.Handle)
		}
	}
	if len(handles) > 0 {
		return handles
	}

	draw := func(part string) [sha512.Size]byte {
		return sha512.Sum512(message.New("strongroom/phantom-passkey/v1", string(s.Salt), policy.PasskeyRPID, part))
	}
	shape, lengths := draw("shape"), [...]int{16, 16, 20, 32, 32, 48, 64, 64}
	for i := range 1 + shape[0]%2 {
		id := draw(message.Uint32(uint32(i)))
		handles = append(handles, id[:lengths[shape[1+i]%8]])
	}
	return handles
}

// PasskeyTransports returns the transports for a credential id from PasskeyHandles. A decoy gets those of a common
// authenticator, or none, like passkeys from before feature level 5.
func (s *State) PasskeyTransports(handle []byte) Transports {
	if passkey := s.findPasskey(func(k Passkey) bool { return slices.Equal(k.Handle, handle) }); passkey != nil {
		return passkey.Transports
	}
	common := [...][]string{nil, {"usb"}, {"usb", "nfc"}, {"internal"}, {"hybrid", "internal"}, {"hybrid", "internal"}}
	return ParseTransports(common[digest("strongroom/phantom-transports/v1", string(s.Salt), string(handle))%uint64(len(common))])
}

// UserHandle returns the account's WebAuthn user handle. It is derived from the salt, so that it doesn't reveal the
// name to authenticators.
func (s *State) UserHandle() []byte {
	return []byte(saltedHash(s.Salt, message.New("strongroom/passkey-user/v1")))
}

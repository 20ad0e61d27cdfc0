package account

import (
	"bytes"
	"slices"

	"strongroom.internal/cluster/internal/webauthn"
)

// Passkeys are an account's passkeys. Unlike a code, their signatures are checked by every node: see PASSKEYS.md. They need
// feature level 4.
type Passkeys struct {
	List []Passkey `cbor:"1,keyasint,omitempty"` // in the order they were added
	// Only says that the account is keys only: see passkey_keysonly.go. It has a passkey then.
	Only bool `cbor:"2,keyasint,omitempty"`
	// Challenges counts the challenges that were ever made for the name.
	Challenges uint64 `cbor:"3,keyasint,omitempty"`
}

// Passkey is the public half of a WebAuthn credential.
type Passkey struct {
	ID        string `cbor:"1,keyasint"`
	Name      string `cbor:"2,keyasint,omitempty"`
	Handle    []byte `cbor:"3,keyasint"` // the WebAuthn credential id
	RPID      string `cbor:"4,keyasint"` // the only relying party for which it works
	Algorithm int    `cbor:"5,keyasint"` // COSE identifier
	PublicKey []byte `cbor:"6,keyasint"` // as in webauthn.Key
	AAGUID    []byte `cbor:"7,keyasint,omitempty"`
	// Synced is true if the authenticator has ever reported the passkey as backup eligible.
	Synced   bool   `cbor:"8,keyasint,omitempty"`
	Counter  uint32 `cbor:"9,keyasint,omitempty"` // of its last signature
	Added    Time   `cbor:"10,keyasint"`
	LastUsed Time   `cbor:"11,keyasint,omitempty"`

	Transports Transports `cbor:"12,keyasint,omitempty"`

	// WaitsUntil is the end of the period in which a new passkey only counts as a code, or 0 if it had none: see
	// passkey_wait.go.
	WaitsUntil Time `cbor:"13,keyasint,omitempty"`
	// Unverified is true if the passkey has signed without user verification (a PIN or a fingerprint), and that proof
	// may still be valid.
	Unverified bool `cbor:"14,keyasint,omitempty"`
	// LastVerification says whether it verified its user when it was last used or added; 0: not recorded.
	LastVerification uint8 `cbor:"15,keyasint,omitempty"`
}

// levelLastVerification is the feature level from which Passkey.LastVerification is recorded.
const levelLastVerification = 8

// The values of Passkey.LastVerification.
const (
	userVerified    = 1
	userNotVerified = 2
)

// recordVerification notes whether an authentic response of the passkey has verified its user.
func (k *Passkey) recordVerification(policy Policy, flags webauthn.Flags) {
	switch {
	case policy.Level < levelLastVerification:
	case flags.UserVerified:
		k.LastVerification = userVerified
	default:
		k.LastVerification = userNotVerified
	}
}

// LacksUserVerification reports whether the passkey was last seen without a PIN or a fingerprint. It serves forecasts
// and advice. No decision depends on it, because the owner can set a PIN at any time.
func (k *Passkey) LacksUserVerification() bool {
	return k.LastVerification == userNotVerified || k.LastVerification == 0 && k.Unverified
}

// PasskeyAlgorithms are the COSE identifiers of the accepted algorithms, the preferred one first. Windows Hello needs the last.
var PasskeyAlgorithms = [...]int{int(webauthn.ES256), int(webauthn.Ed25519), int(webauthn.RS256)}

func (s *State) validatePasskeys(v *validation) {
	passkeys := &s.Passkeys
	v.check(len(passkeys.List) <= MaxPasskeys && (!s.Phantom || len(passkeys.List) == 0), "passkeys", "too many")
	v.check(!passkeys.Only || len(passkeys.List) > 0, "keys only", "requires a passkey")
	for i := range passkeys.List {
		passkey := &passkeys.List[i]
		v.checkText("passkey", passkey.ID, 1, MaxID)
		v.checkText("name", passkey.Name, 0, MaxText)
		v.check(s.Passkey(passkey.ID) == passkey, "passkey", "its id is used twice")
	}
}

// Passkey returns the passkey with this id, or nil. Don't write to the result.
func (s *State) Passkey(id string) *Passkey {
	return s.findPasskey(func(k Passkey) bool { return k.ID == id })
}

func (s *State) findPasskey(matches func(Passkey) bool) *Passkey {
	if s != nil {
		if i := slices.IndexFunc(s.Passkeys.List, matches); i >= 0 {
			return &s.Passkeys.List[i]
		}
	}
	return nil
}

// clonePasskey copies the passkeys of the new state s, and returns the copy with this id, which can then be changed.
func (s *State) clonePasskey(id string) *Passkey {
	s.Passkeys.List = slices.Clone(s.Passkeys.List)
	return s.Passkey(id)
}

// removePasskeys removes some passkeys. Keys-only mode ends with the last one. s is the new state.
func (s *State) removePasskeys(gone func(id string) bool) {
	s.Passkeys.List = copyWithout(s.Passkeys.List, func(k Passkey) bool { return gone(k.ID) })
	s.Passkeys.Only = s.Passkeys.Only && len(s.Passkeys.List) > 0
}

func (s *State) passkeyNotice(kind NoticeKind, passkey *Passkey) Notice {
	return Notice{
		Kind: kind, Credential: passkey.ID, Name: passkey.Name, Device: NewDevice{Kind: "passkey"},
		Devices: s.devicesToNotify(&SignIn{}),
	}
}

// AddPasskey adds the passkey that a browser has created. If the account has it already, the outcome is Exists, with its id.
type AddPasskey struct {
	ID          string `cbor:"1,keyasint"`
	Name        string `cbor:"2,keyasint,omitempty"`
	Challenge   string `cbor:"3,keyasint"` // the sign-in whose challenge the browser got
	ClientData  []byte `cbor:"4,keyasint,omitempty"`
	Attestation []byte `cbor:"5,keyasint,omitempty"`
	SignIn      string `cbor:"6,keyasint,omitempty"` // SignIn and Invitation are as in Enrol
	Invitation  string `cbor:"7,keyasint,omitempty"`
	// Transports are those that the browser has named.
	Transports Transports `cbor:"8,keyasint,omitempty"`
}

func (*AddPasskey) operationName() string { return "add-passkey" }

func (q *AddPasskey) validate(v *validation) {
	v.checkText("passkey", q.ID, 1, MaxID)
	v.checkText("name", q.Name, 0, MaxText)
	v.checkText("challenge", q.Challenge, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkText("invitation", q.Invitation, 0, maxInvitation)
	v.check(len(q.ClientData) <= webauthn.MaxClientData, "clientDataJSON", "must have at most 2048 bytes")
	v.check(len(q.Attestation) <= webauthn.MaxAttestation, "attestationObject", "must have at most 16384 bytes")
}

func (q *AddPasskey) fingerprint() (kind uint8, about uint64) {
	return requestAddPasskey, digest(q.Name, q.Challenge, string(q.ClientData), string(q.Attestation))
}

// Passkey parses and verifies the browser's registration response, and returns the new passkey. The error tells a
// person why it is refused.
func (q *AddPasskey) Passkey(policy Policy, state *State) (Passkey, error) {
	signIn := state.SignIn(q.Challenge)
	if signIn == nil || signIn.Challenge == nil {
		return Passkey{}, webauthn.ErrChallenge
	}

	made, err := webauthn.Register(policy.expectedClientData(signIn), q.ClientData, q.Attestation)
	if err == nil {
		err = policy.checkAuthenticatorFlags(made.Flags)
	}
	passkey := Passkey{
		ID: q.ID, Name: q.Name, Handle: made.ID, RPID: policy.PasskeyRPID,
		Algorithm: int(made.Key.Algorithm), PublicKey: made.Key.Public,
		Synced: made.BackupEligible, Counter: made.Counter, Transports: q.Transports,
	}
	passkey.recordVerification(policy, made.Flags)
	if made.AAGUID != [16]byte{} {
		passkey.AAGUID = made.AAGUID[:]
	}
	return passkey, err
}

func (q *AddPasskey) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: q.checkPermission(policy, prev, cmd), subject: q.ID}
	if result.outcome != Done {
		return saveAndRemember(next, cmd, result)
	}

	passkey, err := q.Passkey(policy, prev)
	same := prev.findPasskey(func(old Passkey) bool {
		return bytes.Equal(old.Handle, passkey.Handle) || bytes.Equal(old.PublicKey, passkey.PublicKey)
	})
	switch at := prev.signInIndex(q.Challenge); {
	case at < 0 || !prev.SignIns[at].canRegisterPasskey(next.Time):
		result.outcome = Ended
	case err != nil:
		result.outcome, result.detail = BadSignature, err.Error()
	case same != nil:
		result.outcome, result.credential, result.subject = Exists, same.ID, same.ID
	case prev.hasCredential(passkey.ID) || prev.lostDeviceIndex(passkey.ID) >= 0 || prev.isCitedAsProof(passkey.ID):
		result.outcome = Conflict
	case len(prev.Passkeys.List) >= min(MaxPasskeys, policy.maxCredentials()):
		result.outcome = TooMany
	default:
		return q.storePasskey(policy, prev, cmd, passkey, at)
	}
	return saveAndRemember(next, cmd, result)
}

// isCitedAsProof reports whether a stored sign-in or grant was verified by the credential with this id. A new passkey
// must not get such an id, which a node chooses: otherwise, what a removed passkey has signed would count again.
func (s *State) isCitedAsProof(id string) bool {
	return slices.ContainsFunc(s.SignIns, func(x SignIn) bool { return x.By == id }) ||
		slices.ContainsFunc(s.Access.Grants, func(g Grant) bool { return g.By == id })
}

// checkPermission returns Done if the sender may add a passkey, and otherwise what is missing.
func (q *AddPasskey) checkPermission(policy Policy, prev *State, cmd *Command) Outcome {
	switch {
	case !policy.HasPasskeys():
		return RefusedByPolicy
	case q.Invitation != "":
		return prev.Invited(policy, q.Invitation, cmd.Time)
	case prev.lacksProofToAdd(policy, cmd, q.SignIn):
		return StepUp
	}
	return Done
}

// storePasskey adds a passkey that was created with the challenge of the sign-in at index i. That challenge can't be
// used to create another passkey.
func (q *AddPasskey) storePasskey(policy Policy, prev *State, cmd *Command, passkey Passkey, i int) Decision {
	next := nextState(prev, cmd)
	passkey.Added, passkey.WaitsUntil = next.Time, q.findEndOfWait(policy, prev, next.Time)
	next.Passkeys.List = append(slices.Clip(prev.Passkeys.List), passkey)
	next.cloneChallenge(i).Registered = true
	var notices []Notice
	if prev.SignIns[i].Open(next.Time) {
		cancelled := signInNotice(NoticeCancelled, next.endSignIn(i, Cancelled, ""))
		cancelled.Devices = prev.devicesToNotify(&prev.SignIns[i])
		notices = append(notices, cancelled)
	}

	result := verdict{outcome: Done, credential: passkey.ID, subject: passkey.ID, detail: "for " + passkey.RPID}
	if q.Invitation != "" {
		next.removeInvitedSeed(policy)
		next.Invitation, result.detail = Invitation{}, result.detail+", by an invitation"
	}
	if !prev.hasFactor() {
		next.resetFailures() // there was nothing that could be guessed before
	}
	added := prev.passkeyNotice(NoticeDeviceAdded, &passkey)
	if passkey.IsWaiting(next.Time) {
		added.Ready, added.Link, result.detail =
			passkey.WaitsUntil, prev.passkeyVetoLink(&passkey), result.detail+", with a wait"
	}

	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, append(notices, added)...)
	return decision
}

// decidePasskeyRemoval removes a passkey. With lost set, it remembers the passkey as lost, and never waits: see
// startWaitIfNoFactor.
func (s *State) decidePasskeyRemoval(
	policy Policy, cmd *Command, passkey *Passkey, signInID string, lost *Lose,
) Decision {
	next := nextState(s, cmd)
	next.removePasskeys(func(id string) bool { return id == passkey.ID })
	result := verdict{subject: passkey.ID}
	switch {
	case s.Passkeys.Only && !s.hasPasskeyApproval(policy, cmd, signInID):
		result.outcome = StepUp
		return saveAndRemember(nextState(s, cmd), cmd, result)
	case s.Passkeys.Only && next.UsablePasskeys(policy) == 0:
		result.outcome = FewPasskeys
		return saveAndRemember(nextState(s, cmd), cmd, result)
	case lost == nil && !next.hasFactor() && s.mustWaitToRemove(policy, cmd, signInID):
		return s.deferRemoval(policy, cmd, result)
	}

	kind, waitStarted := NoticeDeviceRemoved, false
	if lost != nil {
		next.recordLostDevice(LostDevice{
			ID: passkey.ID, Name: passkey.Name, Added: passkey.Added, LastUsed: passkey.LastUsed,
			Erased: lost.Erased, Passkey: true,
		})
		// its finder may have signed in
		next.SignIns = copyWithout(next.SignIns, func(x SignIn) bool { return x.By == passkey.ID })
		kind, waitStarted = NoticeDeviceLost, next.startWaitIfNoFactor(policy, s, cmd, signInID)
	}

	result.outcome, result.credential = Done, passkey.ID
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, s.passkeyNotice(kind, passkey))
	if waitStarted {
		decision.notifyOfRemovalWait(cmd, s)
	}
	return decision
}

package account

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"slices"
	"strings"

	"strongroom.internal/hsm/message"
)

// ChallengeRequest holds what the front-end contributes to a WebAuthn challenge.
type ChallengeRequest struct {
	Random []byte `cbor:"1,keyasint,omitempty"`
	// Action and Subject are the one change that the signature allows: see Command.changeToSign. Empty: none is named.
	Action  string `cbor:"2,keyasint,omitempty"`
	Subject string `cbor:"3,keyasint,omitempty"`
	// Origin is the only web origin from which a response is accepted. If it is empty, any origin in the policy is.
	Origin string `cbor:"4,keyasint,omitempty"`
}

// Actions that a passkey can sign for. They are hashed into challenges: never change one.
const (
	actionAddPasskey  = "add_passkey"
	actionRemove      = "remove_credential"
	actionKeysOnlyOn  = "keys_only_on"
	actionKeysOnlyOff = "keys_only_off"
	actionDelete      = "delete_account"
	actionDismiss     = "dismiss_warnings" // from levelDismissals on
)

func (q *ChallengeRequest) validate(v *validation, purpose Purpose) {
	v.check(len(q.Random) == 0 || len(q.Random) >= MinChallenge && len(q.Random) <= MaxChallenge, "random", "must have 16 to 64 bytes")
	actions := []string{
		actionAddPasskey, actionRemove, actionKeysOnlyOn, actionKeysOnlyOff, actionDelete, actionDismiss,
	}
	known := slices.Contains(actions, q.Action)
	v.check(known && purpose == ForChange || q.Action == "" && q.Subject == "", "change",
		"must be a known action, in a sign-in with the purpose change")
	v.checkText("origin", q.Origin, 0, MaxOrigin)
	v.checkText("change", q.Subject, 0, MaxPasskeys*(MaxID+1))
}

// Challenge is what a passkey signs in a sign-in.
type Challenge struct {
	// Serial is the account's contribution, which makes the challenge unique. It is a MAC of the epoch and a counter,
	// so that it shows neither.
	Serial string `cbor:"1,keyasint"`
	Sum    []byte `cbor:"2,keyasint"` // what the browser gets
	Action string `cbor:"3,keyasint,omitempty"`
	// Change is the SHA-256 of the change that is still to be made; empty: there is none.
	Change     []byte `cbor:"4,keyasint,omitempty"`
	Signed     bool   `cbor:"5,keyasint,omitempty"` // a passkey has finished the sign-in
	Registered bool   `cbor:"6,keyasint,omitempty"` // a passkey was created with it
	Origin     string `cbor:"7,keyasint,omitempty"` // as in ChallengeRequest
}

// newChallenge creates the WebAuthn challenge of a new sign-in. A node can't make a challenge repeat in order to replay
// a recorded signature: the counter rises here, and a restore that sets it back begins a new epoch. s is the new state.
func (s *State) newChallenge(cmd *Command, begin *Begin) *Challenge {
	s.Passkeys.Challenges++
	serial := saltedHash(s.Salt, message.New("strongroom/passkey-serial/v1", message.Uint32(s.Epoch), message.Uint64(s.Passkeys.Challenges)))
	challenge := &Challenge{
		Serial: serial, Sum: begin.ChallengeOf(cmd.Tenant, cmd.Account, serial), Action: begin.Passkey.Action,
		Origin: begin.Passkey.Origin,
	}
	if challenge.Action != "" {
		challenge.Change = hashChange(challenge.Action, begin.Passkey.Subject)
	}
	return challenge
}

// ChallengeOf computes the WebAuthn challenge that a passkey signs in this sign-in. Package wire has the same function
// for front-ends, and a golden file that tests both functions.
func (q *Begin) ChallengeOf(tenant, account, serial string) []byte {
	request := q.Passkey
	signed := message.New("strongroom/passkey-challenge/v1", tenant, account, q.SignIn,
		strings.ReplaceAll(q.Purpose.String(), "-", "_"), request.Action, request.Subject,
		string(request.Random), serial)
	if request.Origin != "" {
		signed = append(signed, message.New(request.Origin)...)
	}
	sum := sha256.Sum256(append(signed, q.Session.encodeForChallenge()...))
	return sum[:]
}

// narrowOrigins returns the web origins from which a passkey may answer this challenge: those that the policy lists,
// restricted to the challenge's own if it names one.
func (x *Challenge) narrowOrigins(listed []string) []string {
	return copyWithout(listed, func(origin string) bool { return x.Origin != "" && origin != x.Origin })
}

// logDetail returns the method and the challenge's hash, for the log entry of the proof that finishes the sign-in. No
// other entry names the challenge.
func (x *Challenge) logDetail(method string) string {
	return "method " + method + ", challenge " + sha256Hex(x.Sum)
}

func hashChange(action, subject string) []byte {
	sum := sha256.Sum256(message.New(action, subject))
	return sum[:]
}

func sha256Hex(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// cloneChallenge copies the challenge of the sign-in at i of a new state, so that it can be changed.
func (s *State) cloneChallenge(i int) *Challenge {
	signIn := s.cloneSignIn(i)
	own := *signIn.Challenge
	signIn.Challenge = &own
	return &own
}

// canRegisterPasskey reports whether a passkey can be created with the sign-in's challenge.
func (x *SignIn) canRegisterPasskey(now Time) bool {
	return x.Purpose == ForChange && x.Challenge != nil && !x.Challenge.Registered && (x.Open(now) || x.End == Verified)
}

// changeToSign returns the action and subject that a passkey signs to allow the command, and the sign-in that the command names
// as its proof. All are empty for a command that no passkey signs for.
func (c *Command) changeToSign(state *State) (action, subject, signInID string) {
	switch {
	case c.AddPasskey != nil:
		return actionAddPasskey, sha256Hex(c.AddPasskey.Attestation), c.AddPasskey.SignIn
	case c.Remove != nil:
		return actionRemove, c.Remove.Credential, c.Remove.SignIn
	case c.Lose != nil:
		return actionRemove, c.Lose.Device, c.Lose.SignIn
	case c.EditPhone != nil && c.EditPhone.Remove:
		return actionRemove, c.EditPhone.Phone, c.EditPhone.SignIn
	case c.Delete != nil:
		return actionDelete, "", c.Delete.SignIn
	case c.DismissWarnings != nil:
		return actionDismiss, "", c.DismissWarnings.SignIn
	case c.SetKeysOnly != nil && !c.SetKeysOnly.On:
		return actionKeysOnlyOff, "", c.SetKeysOnly.SignIn
	case c.SetKeysOnly != nil: // the owner signs the list, so a node can't hide a key that it has added before
		var ids []string
		for i := range state.Passkeys.List {
			ids = append(ids, state.Passkeys.List[i].ID)
		}
		slices.Sort(ids)
		return actionKeysOnlyOn, strings.Join(ids, " "), c.SetKeysOnly.SignIn
	}
	return "", "", ""
}

// hasFreshPasskeyProof reports whether a passkey has finished this sign-in recently, and can still be trusted.
func (s *State) hasFreshPasskeyProof(signInID string, within, now Time) bool {
	signIn := s.SignIn(signInID)
	return signIn != nil && signIn.Challenge != nil && signIn.Challenge.Signed && now-signIn.Ended < within &&
		s.Passkey(signIn.By) != nil && !s.isSuspended(signIn.By)
}

// hasPasskeyApproval reports whether the owner's passkey has signed for this very command in the sign-in.
func (s *State) hasPasskeyApproval(policy Policy, cmd *Command, signInID string) bool {
	if !s.hasFreshPasskeyProof(signInID, policy.maxProofAge(), committedTime(s, cmd)) {
		return false
	}
	action, subject, _ := cmd.changeToSign(s)
	return slices.Equal(s.SignIn(signInID).Challenge.Change, hashChange(action, subject))
}

// spendPasskeyApproval marks a passkey's approval of a change as used. Otherwise a node could repeat the change after
// the owner has undone it. d is the decision that made the change to prev.
func (d *Decision) spendPasskeyApproval(policy Policy, prev *State, cmd *Command) {
	_, _, signInID := cmd.changeToSign(prev)
	if i := d.Next.signInIndex(signInID); i >= 0 && prev.hasPasskeyApproval(policy, cmd, signInID) {
		d.Next.cloneChallenge(i).Change = nil
	}
}

// UserHandle returns the account's WebAuthn user handle. It is derived from the salt, so that it doesn't reveal the
// name to authenticators.
func (s *State) UserHandle() []byte {
	return []byte(saltedHash(s.Salt, message.New("strongroom/passkey-user/v1")))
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

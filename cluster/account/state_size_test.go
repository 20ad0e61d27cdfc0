package account

import (
	"slices"
	"strings"
	"testing"
)

// TestAnAccountWithFullListsFits: an attacker on a node chooses the length of each field, and a state that is too long stops all nodes.
func TestAnAccountWithFullListsFits(t *testing.T) {
	text, id, at := strings.Repeat("x", MaxText), strings.Repeat("i", MaxID), start
	zeros := func(n int) []byte { return make([]byte, n) }
	s := &State{Requests: slices.Repeat(Requests{{Credential: id}}, MaxRequests)}
	s.Credentials = slices.Repeat([]Credential{{
		ID: id, Seed: zeros(MaxSeed), SeedVersion: 1 << 31, KeyVersion: 1 << 31, Envelope: zeros(MaxEnvelope),
		Certificate: zeros(MaxCertificate), PublicKey: zeros(MaxPublicKey),
		Name: text, Model: text, Serial: text, Platform: text, SystemVersion: text, Issuer: text, Label: text,
		Added: at, LastUsed: at, Watermark: MaxCounter, Counter: MaxCounter, Presence: Presence{SignedIn, at, at},
		Push: strings.Repeat("p", MaxPush), Locked: true, Confirmed: at,
	}}, MaxCredentials)
	s.SignIns = slices.Repeat([]SignIn{{
		ID: id, Nonce: zeros(NonceSize), Begun: at, Expires: at, Own: id, Enrols: true, Device: NewDevice{text, text, text, text, text},
		LimitingRules: slices.Repeat([]string{id[:maxRuleName]}, len(ruleMethods)),
		Service:       text, Place: Place{Label: text}, Codes: slices.Repeat([]LiveCode{{DeviceChannel(id), 1000}}, MaxLive),
		Client: 1 << 63, FirstClick: FirstClick{zeros(RepeatSize), requestID(1), 1 << 63},
		Challenge: &Challenge{id[:32], zeros(32), actionRemove, zeros(32), true, true, text}, Called: slices.Repeat([]string{id}, MaxSendsPerSignIn),
	}}, MaxSignIns+MaxResets)
	s.Refused.Unlogged = UnloggedRefusals{at, 1 << 31, 1 << 31, text}
	s.Phones = slices.Repeat([]Phone{{id, id[:sealedNumberSize], text, at, at, 0, 0, at}}, MaxPhones)
	s.TwoStep.Phones = slices.Repeat([]StepPhone{{id, id[:sealedNumberSize], text, at, at, at}}, MaxStepPhones)
	s.AppPasswords.List = slices.Repeat([]AppPassword{{id, text, zeros(MACSize), id, id[:43], at, at, at, id[:39], 1 << 31, true}}, MaxAppPasswords)
	s.Browsers.List = slices.Repeat([]Browser{{id, zeros(MACSize), 1 << 29, text, at, at, at, id}}, MaxBrowsers)
	s.Enrolment.Lost = slices.Repeat([]LostDevice{{id, text, text, text, text, text, at, at, true, at, true}}, MaxLost)
	s.Channels.Sent = slices.Repeat([]Sent{{1 << 63, at}}, MaxSendsPerAccount)
	s.Channels.Unanswered = slices.Repeat([]Prompt{{id, at, true}}, MaxPrompts)
	s.Access.Recovery = Recovery{ID: id, Nonce: zeros(NonceSize), Started: at, Phone: id}
	s.Access.Grants = slices.Repeat([]Grant{{GrantReset, id, zeros(GrantSize), at}}, 2)
	s.Risk = Risk{at, at, at, slices.Repeat([]string{id}, MaxBrowsers+MaxAppPasswords+MaxCredentials), at, true}
	s.Suspensions = slices.Repeat([]Suspension{{id, at}}, maxSuspensions)
	s.EndedProofs = EndedProofs{1 << 40, slices.Repeat([]EndedCredentialProofs{{id, 1 << 40}}, maxSuspensions)}
	s.WrongTexts = slices.Repeat([]WrongText{{zeros(RepeatSize), Wrong, 1 << 40, 1 << 31}}, MaxWrongTexts)
	s.BackupCodes = BackupCodes{slices.Repeat([][]byte{zeros(MACSize)}, BackupCodesInSet), at, at, 1 << 31}
	s.KeyVersions.Tokens = slices.Repeat([]FormerToken{{zeros(32), 1 << 31}}, MaxPasskeys+7) // all veto links, the way back, two grants
	s.Tickets = Tickets{
		slices.Repeat([]Ticket{{zeros(TicketSize), at, zeros(TicketSize), true}}, MaxTickets), at, at,
		slices.Repeat([]uint64{1 << 63}, maxDroppedTickets),
	}
	s.Passkeys.List = slices.Repeat([]Passkey{{
		id, text, zeros(1023), text + text, -257, zeros(1024), zeros(16), true, 1 << 31, at, at, 63, at, true, userNotVerified,
	}}, MaxPasskeys)
	s.Warnings.List = slices.Repeat([]Warning{{at, id, text, Origin{text, text}, true, true}}, maxWarnings)
	s.Warnings.Codes = slices.Repeat([]SeenCode{{1 << 31, at, true}}, maxSeenCodes)
	s.Suspenders = slices.Repeat([]Suspender{{id, Requester{strings.Repeat("c", MaxActor), text}}}, MaxSuspenders+1)
	s.Suspenders = append(s.Suspenders, slices.Repeat([]Suspender{{id, Requester{Client: "operator"}}}, maxSuspensions-MaxSuspenders)...)
	if n := len(EncodeState(s)); n > MaxState {
		t.Errorf("it has %d bytes, and MaxState is %d", n, MaxState)
	}
}

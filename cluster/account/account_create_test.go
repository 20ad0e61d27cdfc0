package account

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// creating is an enrolment that creates its account.
func (w *world) creating() *Command {
	c := w.enrol("token", totp6)
	c.Request, c.Enrol.CreateAccount = requestID(1), true
	return c
}

func TestAnEnrolmentThatCreatesItsAccountDoesWhatTwoCommandsDo(t *testing.T) {
	for name, policy := range map[string]Policy{"plain": {}, "managed": {ManagedPolicy: ManagedPolicy{Managed: true}}} {
		for _, guessed := range []bool{false, true} {
			w := newWorld(t)
			policy.Level = NewestLevel
			if guessed {
				w.want(Wrong, w.verify())
			}
			c := w.creating()
			got := Apply(policy, w.state, c)
			got.SetEntry(7)

			create := w.create()
			create.Salt = c.Salt
			first := Apply(policy, w.state, create)
			want := Apply(policy, first.Next, c)
			want.SetEntry(8)
			first.Entry.Request = want.Entry.Request
			if got.Result.Outcome != Done || got.Result != want.Result {
				t.Errorf("%s: the result is %+v, want %+v", name, got.Result, want.Result)
			}
			if diff := cmp.Diff(EncodeState(want.Next), EncodeState(got.Next)); diff != "" {
				t.Errorf("%s: the state (-want +got):\n%s", name, diff)
			}
			if diff := cmp.Diff(append(first.Entries(), want.Entries()...), got.Entries()); diff != "" {
				t.Errorf("%s: the entries (-want +got):\n%s", name, diff)
			}
			if again := Apply(policy, got.Next, c); !again.Result.Replayed || again.Result.Entry != 8 {
				t.Errorf("%s: sent again, the result is %+v", name, again.Result)
			}
		}
	}
}

func TestAnEnrolmentThatIsRefusedCreatesNoAccount(t *testing.T) {
	w := newWorld(t)
	w.policy.AllowImport = false
	c := w.creating()
	c.Enrol.Door, c.Enrol.Credential.Kind, c.Enrol.Credential.PublicKey = ImportedDoor, Authenticator, nil
	w.want(RefusedByPolicy, c)
	w.policy.AllowImport, c.Enrol.Credential.Seed, c.Enrol.Credential.KeyVersion = true, nil, 0
	w.want(Stale, c)
	if w.state != nil {
		t.Errorf("there is an account: %+v", w.state)
	}
}

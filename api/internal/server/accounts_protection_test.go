package server

import (
	"errors"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

const settings = "UXVlc3Rpb246IHRoZSBmaXJzdCBwZXQ/"

func TestProtectionIsTurnedOffOnlyByItsLink(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	on := wire.ProtectionChange{
		Mode: wire.ProtectionTwoFactor, Device: &wire.Device{ID: o.device}, EarlierSettings: wire.NewSecret(settings),
	}
	_, err := o.PutProtection(t.Context(), o.name, on)
	problem(t, err, "phone-needed")
	o.phone(t.Context(), t, "+14155550101")

	once := client.WithIdempotencyKey(t.Context(), "on")
	var first *wire.Answer
	nodetest.Eventually(t, func() error { // a new node makes its key of the day first
		first, err = o.PutProtection(once, o.name, on)
		return err
	})
	if first.Outcome != wire.Done || first.Protection.Mode != wire.ProtectionTwoFactor ||
		first.Protection.Assurance != wire.AssuranceTwoFactor || first.Issued.LinkToken.IsZero() ||
		!first.Issued.ExpiresAt.Equal(first.Protection.UndoEndsAt) {
		t.Fatalf("turned on: %+v, %+v", first, first.Protection)
	}
	again, err := o.PutProtection(once, o.name, on)
	if err != nil || !again.Replayed || again.Issued.LinkToken.Reveal() != first.Issued.LinkToken.Reveal() {
		t.Errorf("the same request again: %+v, %v; want the same token", again, err)
	}
	other := on
	other.EarlierSettings = wire.Secret{}
	_, err = o.PutProtection(once, o.name, other)
	problem(t, err, "idempotency-key-reused")
	if again, err = o.PutProtection(t.Context(), o.name, on); err != nil || again.Issued != nil {
		t.Errorf("on already: %+v, %v; want no second token", again, err)
	}

	_, err = o.PutProtection(t.Context(), o.name, wire.ProtectionChange{Mode: wire.ProtectionOff})
	problem(t, err, "link")
	off := func(key, token string) (*wire.Answer, error) {
		return o.PutProtection(client.WithIdempotencyKey(t.Context(), key), o.name,
			wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: wire.NewSecret(token)})
	}
	_, err = off("guess", "aaaabbbbccccddddeeeeffffgggghhhh")
	problem(t, err, "link")
	for range 2 { // the second time it is the same request, sent again
		answer, err := off("off", first.Issued.LinkToken.Reveal())
		if err != nil || answer.Protection.Mode != wire.ProtectionOff || len(answer.Lost) != 3 ||
			answer.Issued.EarlierSettings.Reveal() != settings {
			t.Fatalf("turned off: %+v, %v", answer, err)
		}
	}
	_, err = off("late", first.Issued.LinkToken.Reveal())
	problem(t, err, "link")
	_, err = off("off", "aaaabbbbccccddddeeeeffffgggghhhh")
	problem(t, err, "idempotency-key-reused")
}

func TestProtectionIsPermanentAfterTwoWeeks(t *testing.T) {
	r, wait := newPatientRig(t)
	o := r.owner(t, wire.Policy{})
	o.phone(t.Context(), t, "+14155550101")
	answer, err := o.PutProtection(t.Context(), o.name, wire.ProtectionChange{
		Mode: wire.ProtectionTwoFactor, Device: &wire.Device{ID: o.device},
	})
	if err != nil {
		t.Fatal(err)
	}
	wait(14 * 24 * time.Hour)
	for _, token := range []wire.Secret{answer.Issued.LinkToken, {}} {
		_, err = o.PutProtection(t.Context(), o.name, wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: token})
		problem(t, err, "permanent")
	}
}

// keepsSettings says whether the state has earlier settings of the owner.
func (o *owner) keepsSettings(t testing.TB) (kept bool) {
	t.Helper()
	_, err := node.View(o.rig.Node.Node, func(s machine.State) (none, error) {
		days, err := s.PriorDays()
		for _, day := range days {
			_, found, wrong := s.Prior(day, o.tenant, o.name)
			kept, err = kept || found, errors.Join(err, wrong)
		}
		return none{}, err
	})
	if err != nil {
		t.Fatal(err)
	}
	return kept
}

// One code confirms the phone, makes the device trusted and turns protection on; or nothing is done.
func TestAPhonesCodeTurnsProtectionOn(t *testing.T) {
	r := newRig(t)
	o := r.owner(t, wire.Policy{})
	expect(t, wire.Done)(o.TurnOffTwoFactor(o.proved(t.Context(), t), o.name))
	phone := expect(t, wire.Sent)(o.AddCredential(t.Context(), o.name, newTextPhone("+14155550101"))).Issued.Credential
	key, device := newDevice(t)
	confirm := func(phone string, code wire.Secret) (*wire.Answer, error) {
		on := wire.ProtectionChange{
			Mode: wire.ProtectionTwoFactor, Device: &device, EarlierSettings: wire.NewSecret(settings),
		}
		return o.ConfirmCredential(t.Context(), o.name, phone, wire.Confirmation{Code: code, Protection: &on})
	}
	code := o.sent(t, "", phone)
	expect(t, wire.Wrong)(confirm(phone, wrong(code)))
	if a := o.account(t); a.Protection.Mode != wire.ProtectionOff || len(a.Credentials) != 1 || o.keepsSettings(t) {
		t.Errorf("after a wrong code: %+v; the earlier settings are stored: %v", a, o.keepsSettings(t))
	}
	var answer *wire.Answer
	nodetest.Eventually(t, func() (err error) { // a new node makes its key of the day first
		answer, err = confirm(phone, code)
		return err
	})
	if answer.Outcome != wire.Done || !o.keepsSettings(t) {
		t.Fatalf("the right code: %+v; the earlier settings are stored: %v", answer, o.keepsSettings(t))
	}
	r.stored(t, map[string]string{"an earlier setting": "Question: the first pet?"})
	if answer.Issued.LinkToken.IsZero() || answer.Protection.Mode != wire.ProtectionTwoFactor {
		t.Errorf("the right code: %+v", answer)
	}
	o.device, o.seed = answer.Issued.Credential, openSeed(t, key, answer.Issued.Binding)
	proved := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeDevice, o.code(0)))
	second := expect(t, wire.Sent)(o.AddCredential(proved, o.name, newTextPhone("+14155550102"))).Issued.Credential
	_, err := confirm(phone, code)
	problem(t, err, "exists")
	_, err = confirm(second, o.sent(t, "", second))
	problem(t, err, "protection-on")
	_, err = o.PutProtection(t.Context(), o.name, wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: &device})
	problem(t, err, "protection-on")
	off := wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: answer.Issued.LinkToken}
	undone, err := o.PutProtection(t.Context(), o.name, off)
	if err != nil || undone.Issued.EarlierSettings.Reveal() != settings {
		t.Errorf("turned off: %+v, %v; want the earlier settings", undone, err)
	}
}

func TestWhatIsWrongWithProtectionIsSaidBeforeACodeIsCompared(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	ctx := o.proved(t.Context(), t)
	phone := expect(t, wire.Sent)(o.AddCredential(ctx, o.name, newTextPhone("+14155550101"))).Issued.Credential
	code := o.sent(t, "", phone)
	on := wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: &wire.Device{ID: o.device}}
	long, none, bad := on, on, on
	long.EarlierSettings = wire.NewSecret(strings.Repeat("AAAA", account.MaxSettings/3+1))
	none.Device = &wire.Device{ID: "none"}
	bad.Device = &wire.Device{PublicKey: []byte("no key")}
	for _, x := range []struct {
		phone, want string
		on          wire.ProtectionChange
	}{
		{phone, "invalid", long}, {phone, "invalid", bad}, {phone, "not-found", none}, {"none", "not-found", on},
	} {
		_, err := o.ConfirmCredential(t.Context(), o.name, x.phone, wire.Confirmation{Code: code, Protection: &x.on})
		problem(t, err, x.want)
	}
	expect(t, wire.Done)(o.ConfirmCredential(t.Context(), o.name, phone, wire.Confirmation{Code: code, Protection: &on}))
}

package tests

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// startSiteWithDevice gives ann an authenticator, a phone number, and a device that has a push.
func startSiteWithDevice(t *testing.T) (*site, *trustedDevice) {
	s := startSite(t, siteConfig{})
	authenticator, _ := s.enrolApp(s.invite("ann"))
	s.signInWithCode("ann", authenticator.nextCode()).addPhone(annsNumber)
	phone := s.addDevice("ann", s.stepUp("ann", authenticator.nextCode()))
	phone.setPush(true)
	return s, phone
}

// codePrompt is a connector that has one field for a code, after it has asked ann for hers.
type codePrompt struct {
	text       string
	isAccepted func(code string) bool
	askForText func() codePrompt
}

// codeConnectors are by the beginning of the name that devices show for them.
var codeConnectors = map[string]func(*site) codePrompt{
	"vpn":      func(s *site) codePrompt { return s.beginVPN("ann").asCodePrompt() },
	"plugin":   func(s *site) codePrompt { return s.beginPlugin("ann").asCodePrompt() },
	"sudo on ": func(s *site) codePrompt { return s.promptByPAM("") },
}

func (r radiusReply) asCodePrompt() codePrompt {
	return codePrompt{
		text:       r.message,
		isAccepted: func(code string) bool { return r.enterCode(code).isAccept() },
		askForText: func() codePrompt { return r.enterCode("sms").asCodePrompt() },
	}
}

func (r pluginReply) asCodePrompt() codePrompt {
	return codePrompt{
		text:       r.Detail.Message,
		isAccepted: func(code string) bool { return r.enterCode(code).isAccept() },
		askForText: func() codePrompt { return r.enterCode(" SMS ").asCodePrompt() },
	}
}

func (s *site) promptByPAM(textFor string) codePrompt {
	run := s.runPAM("ann", textFor)
	return codePrompt{
		text:       run.question,
		isAccepted: func(code string) bool { return run.answer(code) == "accepted" },
		askForText: func() codePrompt { return s.promptByPAM(strings.TrimPrefix(run.answer("sms"), "again ")) },
	}
}

func (s *site) awaitBegunNotice(x *wire.SignIn) wire.NoticeData {
	s.t.Helper()
	return s.notices.await(func(n wire.Notice) bool { return n.Type == wire.NoticeSignInBegun && n.Data.SignIn == x.ID }).Data
}

func TestConnectorsRingTheDeviceAndLeaveTextMessagesOn(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	for service, begin := range codeConnectors {
		phone.setPush(true)
		asked := begin(s)
		request := s.findNewestSignIn("ann", time.Time{})
		notice := s.awaitBegunNotice(request)
		if !slices.Equal(notice.Devices, []string{phone.id}) || !strings.HasPrefix(notice.Service, service) || request.Service != notice.Service {
			t.Errorf("%s: the notice is %+v, and the account lists the service %q", service, notice, request.Service)
		}
		if !strings.Contains(asked.text, "Choose Allow") || !asked.isAccepted(phone.allow(request)) {
			t.Errorf("%s: the prompt is %q, or the code from Allow is refused", service, asked.text)
		}

		var phoneIsGone codePrompt
		code := s.receiveCode(annsNumber, func() { phoneIsGone = begin(s).askForText() })
		if !phoneIsGone.isAccepted(code) {
			t.Errorf("%s: after %q, the code of the text message is refused", service, phoneIsGone.text)
		}

		phone.setPush(false)
		var appIsForgotten codePrompt
		code = s.receiveCode(annsNumber, func() { appIsForgotten = begin(s) })
		if strings.Contains(appIsForgotten.text, "Allow") || !appIsForgotten.isAccepted(code) {
			t.Errorf("%s: without a push the prompt is %q, or the code of the text message is refused", service, appIsForgotten.text)
		}
	}
}

func TestRadclientGetsInWithTheCodeFromAllow(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	challenge := s.runRadclient(fmt.Sprintf("User-Password = %q", rig.Password))
	state := regexp.MustCompile(`State = 0x[0-9a-f]+`).FindString(challenge)
	if state == "" || !strings.Contains(challenge, "Choose Allow") {
		t.Fatalf("the password gets %s", challenge)
	}
	code := phone.allow(s.findNewestSignIn("ann", time.Time{}))
	if answer := s.runRadclient(fmt.Sprintf("User-Password = %q, %s", code, state)); !strings.HasPrefix(answer, "Access-Accept") {
		t.Errorf("the code from Allow gets %s", answer)
	}
}

func TestFiftyIgnoredSignInsRingFiveTimesAndTheOwnerGetsIn(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	s.clock.advance(time.Second)
	began := s.clock.now().Truncate(time.Millisecond)
	ignore := []func(){
		func() { s.newBrowser().openPrompt("ann").cancelSignIn() },
		func() { s.newBrowser().enterPassword("ann") },
		func() { s.beginVPN("ann") },
		func() { s.beginPlugin("ann") },
		func() { s.runPAM("ann", "").answer("") }, // which cancels its sign-in
	}
	for i := range 50 {
		ignore[i%len(ignore)]()
	}

	challenge := s.beginVPN("ann")
	request := s.findNewestSignIn("ann", began)
	s.awaitBegunNotice(request) // the notices of an account come in order
	begun := filter(s.notices.list(), func(n wire.Notice) bool { return n.Type == wire.NoticeSignInBegun && !n.Timestamp.Before(began) })
	rings := filter(begun, func(n wire.Notice) bool { return len(n.Data.Devices) > 0 })
	if t.Logf("%d sign-ins ring %d times", len(begun), len(rings)); len(begun) != 51 || len(rings) != 5 {
		t.Error("want 51 sign-ins and 5 rings")
	}
	if request.Asked || strings.Contains(challenge.message, "Choose Allow") {
		t.Errorf("no device rings, but asked is %v and the prompt is %q", request.Asked, challenge.message)
	}
	if reply := challenge.enterCode(phone.allow(request)); !reply.isAccept() {
		t.Errorf("the owner allows the sign-in from the list, and gets %v", reply)
	}

	s.clock.advance(10 * time.Minute)
	if later := s.beginVPN("ann"); !strings.Contains(later.message, "Choose Allow") {
		t.Errorf("ten minutes later the prompt is %q", later.message)
	}
}

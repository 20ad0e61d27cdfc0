package journeys

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// startSiteWithDevice gives ann an authenticator, a phone number, and a device that has a push.
func startSiteWithDevice(t *testing.T) (*site.Site, *site.TrustedDevice) {
	s := site.Start(t, site.Config{})
	authenticator, _ := s.EnrolApp(s.Invite("ann"))
	s.SignInWithCode("ann", authenticator.NextCode()).AddPhone(site.AnnsNumber)
	phone := s.AddDevice("ann", s.StepUp("ann", authenticator.NextCode()))
	phone.SetPush(true)
	return s, phone
}

// codePrompt is a connector that has one field for a code, after it has asked ann for hers.
type codePrompt struct {
	text       string
	isAccepted func(code string) bool
	askForText func() codePrompt
}

// codeConnectors are by the beginning of the name that devices show for them.
var codeConnectors = map[string]func(*site.Site) codePrompt{
	"vpn":      func(s *site.Site) codePrompt { return promptByRADIUS(s.BeginVPN("ann")) },
	"plugin":   func(s *site.Site) codePrompt { return promptByPlugin(s.BeginPlugin("ann")) },
	"sudo on ": func(s *site.Site) codePrompt { return promptByPAM(s, "") },
}

func promptByRADIUS(r site.RADIUSReply) codePrompt {
	return codePrompt{
		text:       r.Message,
		isAccepted: func(code string) bool { return r.EnterCode(code).IsAccept() },
		askForText: func() codePrompt { return promptByRADIUS(r.EnterCode("sms")) },
	}
}

func promptByPlugin(r site.PluginReply) codePrompt {
	return codePrompt{
		text:       r.Detail.Message,
		isAccepted: func(code string) bool { return r.EnterCode(code).IsAccept() },
		askForText: func() codePrompt { return promptByPlugin(r.EnterCode(" SMS ")) },
	}
}

func promptByPAM(s *site.Site, textFor string) codePrompt {
	run := s.RunPAM("ann", textFor)
	return codePrompt{
		text:       run.Question,
		isAccepted: func(code string) bool { return run.Answer(code) == "accepted" },
		askForText: func() codePrompt { return promptByPAM(s, strings.TrimPrefix(run.Answer("sms"), "again ")) },
	}
}

func awaitBegunNotice(s *site.Site, x *wire.SignIn) wire.NoticeData {
	s.T.Helper()
	return s.Notices.Await(func(n wire.Notice) bool { return n.Type == wire.NoticeSignInBegun && n.Data.SignIn == x.ID }).Data
}

func TestConnectorsRingTheDeviceAndLeaveTextMessagesOn(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	for service, begin := range codeConnectors {
		phone.SetPush(true)
		asked := begin(s)
		request := s.FindNewestSignIn("ann", time.Time{})
		notice := awaitBegunNotice(s, request)
		if !slices.Equal(notice.Devices, []string{phone.ID}) ||
			!strings.HasPrefix(notice.Service, service) || request.Service != notice.Service {
			t.Errorf("%s: the notice is %+v, and the account lists the service %q", service, notice, request.Service)
		}
		if !strings.Contains(asked.text, "Choose Allow") || !asked.isAccepted(phone.Allow(request)) {
			t.Errorf("%s: the prompt is %q, or the code from Allow is refused", service, asked.text)
		}

		var phoneIsGone codePrompt
		code := s.ReceiveCode(site.AnnsNumber, func() { phoneIsGone = begin(s).askForText() })
		if !phoneIsGone.isAccepted(code) {
			t.Errorf("%s: after %q, the code of the text message is refused", service, phoneIsGone.text)
		}

		phone.SetPush(false)
		var appIsForgotten codePrompt
		code = s.ReceiveCode(site.AnnsNumber, func() { appIsForgotten = begin(s) })
		if strings.Contains(appIsForgotten.text, "Allow") || !appIsForgotten.isAccepted(code) {
			t.Errorf("%s: without a push the prompt is %q, or the code of the text message is refused",
				service, appIsForgotten.text)
		}
	}
}

func TestRadclientGetsInWithTheCodeFromAllow(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	challenge := s.RunRadclient(fmt.Sprintf("User-Password = %q", rig.Password))
	state := regexp.MustCompile(`State = 0x[0-9a-f]+`).FindString(challenge)
	if state == "" || !strings.Contains(challenge, "Choose Allow") {
		t.Fatalf("the password gets %s", challenge)
	}
	code := phone.Allow(s.FindNewestSignIn("ann", time.Time{}))
	if answer := s.RunRadclient(fmt.Sprintf("User-Password = %q, %s", code, state)); !strings.HasPrefix(answer, "Access-Accept") {
		t.Errorf("the code from Allow gets %s", answer)
	}
}

func TestFiftyIgnoredSignInsRingFiveTimesAndTheOwnerGetsIn(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	s.Clock.Advance(time.Second)
	began := s.Clock.Now().Truncate(time.Millisecond)
	ignore := []func(){
		func() { s.NewBrowser().OpenPrompt("ann").CancelSignIn() },
		func() { s.NewBrowser().EnterPassword("ann") },
		func() { s.BeginVPN("ann") },
		func() { s.BeginPlugin("ann") },
		func() { s.RunPAM("ann", "").Answer("") }, // which cancels its sign-in
	}
	for i := range 50 {
		ignore[i%len(ignore)]()
	}

	challenge := s.BeginVPN("ann")
	request := s.FindNewestSignIn("ann", began)
	awaitBegunNotice(s, request) // the notices of an account come in order
	begun := site.Filter(s.Notices.List(), func(n wire.Notice) bool {
		return n.Type == wire.NoticeSignInBegun && !n.Timestamp.Before(began)
	})
	rings := site.Filter(begun, func(n wire.Notice) bool { return len(n.Data.Devices) > 0 })
	if t.Logf("%d sign-ins ring %d times", len(begun), len(rings)); len(begun) != 51 || len(rings) != 5 {
		t.Error("want 51 sign-ins and 5 rings")
	}
	if request.Asked || strings.Contains(challenge.Message, "Choose Allow") {
		t.Errorf("no device rings, but asked is %v and the prompt is %q", request.Asked, challenge.Message)
	}
	if reply := challenge.EnterCode(phone.Allow(request)); !reply.IsAccept() {
		t.Errorf("the owner allows the sign-in from the list, and gets %v", reply)
	}

	s.Clock.Advance(10 * time.Minute)
	if later := s.BeginVPN("ann"); !strings.Contains(later.Message, "Choose Allow") {
		t.Errorf("ten minutes later the prompt is %q", later.Message)
	}
}

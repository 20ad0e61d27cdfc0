//go:build e2e

package browser

import (
	"strings"
	"testing"
)

// TestTextAndCall: "Didn't get a code?" sends one in a text message that phones can fill in, and by a call.
func TestTextAndCall(t *testing.T) {
	r := power(t)
	stage, password := r.visitor(t)
	phone, mac, messages := stage.at("phone"), stage.another("mac"), stage.another("messages")
	begin(phone, mac, password)
	mac.click("#help")
	mac.see("fieldset", "•••• ••")
	sent := func(button string) {
		t.Helper()
		mac.send(button)
		for said := mac.text(".said"); !strings.Contains(said, "on its way"); said = mac.text(".said") {
			if !strings.Contains(said, "a moment ago") {
				t.Fatalf("it says %q", said)
			}
			mac.click("#help")
			mac.send(button)
		}
	}
	sent("#text")
	messages.see(".text", "is your sign-in code")
	messages.see(".autofill", "@example.com #")
	line := messages.text(".autofill")
	mac.click("#help")
	sent("#call")
	messages.see(".ringing", "ringing")
	messages.shoot("ringing", light)
	messages.click("button.main")
	messages.see(".call", "Your code is")
	messages.shoot("answered", dark)
	spoken := messages.attribute(".spoken", "data-code")
	text := line[strings.Index(line, "#")+1:]
	if text != spoken {
		enter(mac, text) // only the newest of a phone is right
		mac.see(".said.bad", "not right")
	}
	enter(mac, spoken)
	mac.see("h1", "Hello")

	// Another person's number is confirmed by a call, renamed, and offered first. The visitor's own number is a
	// random one in the US, so this one is British.
	mac.click("#to-account")
	mac.click("#add-number summary")
	mac.fill("#number", "+44 (20) 7946-0133")
	mac.fill("#phone-name", "Mum")
	mac.send("#add-number button[value=voice]")
	messages.click("button.main")
	messages.until("both calls answered", `document.querySelectorAll(".spoken").length === 2`)
	mac.fill("#phones input[name=code]", messages.attribute(".spoken", "data-code"))
	mac.send(`#phones form[action$="/confirm"] button`)
	mac.see(".said", "is confirmed")
	mac.click("#phones li:nth-child(2) summary")
	mac.fill("#phones li:nth-child(2) input[name=name]", "Mother")
	mac.send(`#phones li:nth-child(2) form[action$="/rename"] button`)
	mac.click("#phones li:nth-child(2) summary")
	mac.send(`#phones form[action$="/first"] button`)
	mac.see("#phones li:first-child", "33 Mother")
}

// TestRemovedPhone: it shows no codes, and its last code doesn't work. It is set up again by a text message that it proves
// to have received. Before that, the phone gets another name, and the Mac is reported lost.
func TestRemovedPhone(t *testing.T) {
	r := power(t)
	stage, password := r.visitor(t)
	phone, mac := stage.another("phone"), stage.another("mac")
	begin(phone, mac, password)
	enter(mac, allow(phone))
	mac.see("h1", "Hello")
	phone.click("#to-code")
	phone.see("#vc", "Verification code")
	phone.shoot("settings", narrow)
	shown := phone.attribute(".digits", "data-code")
	mac.click("#to-account")
	mac.see("#devices", "Ada's iPhone")
	mac.click("#devices li:first-child summary")
	mac.fill("#devices li:first-child input[name=name]", "Red phone")
	mac.send(`#devices li:first-child form[action$="/rename"] button`)
	mac.see("#devices", "Red phone")
	mac.click("#devices li:last-child summary")
	mac.shoot("open", light, narrow)
	mac.send("#devices li:last-child button[value=lost]")
	mac.see("#devices", "MacBook Air Lost")
	mac.see("#devices", "It is no longer trusted, and shows no codes")
	mac.click("[data-held] > form button")
	mac.see(".said", "was removed")
	phone.see("h1", "This phone was removed")
	phone.shoot("removed", narrow)

	stage.open("")
	stage.send(`form[action="/stage/mac"] button`)
	stage.see("#try", "What to try")
	mac.open("mac")
	mac.fill("#password", password)
	mac.send("#continue")
	mac.see("h1", "Two-factor")
	enter(mac, shown)
	mac.see(".said.bad", "not right")

	phone.fill("#password", password)
	phone.send("#setup")
	phone.see(".said", "This phone is trusted now")
	mac.click("#cancel")
	mac.see("h1", "Sign in")
	begin(phone, mac, password)
}

// TestSettingsCode: the settings show a code and count down. Older software doesn't take it a second time.
func TestSettingsCode(t *testing.T) {
	r := power(t)
	stage, password := r.visitor(t)
	phone, mac := stage.at("phone/settings"), stage.another("mac")
	mac.fill("#password", password)
	mac.send("#continue")
	mac.see("h1", "Two-factor")
	code, left := phone.attribute(".digits", "data-code"), phone.text("[data-seconds]")
	enter(mac, code)
	mac.see("h1", "Hello")
	phone.until("another number of seconds", `document.querySelector("[data-seconds]").textContent !== "`+left+`"`)
	mac.open("legacy")
	mac.fill("#password", password+code)
	mac.send("button.main")
	mac.see(".said.bad", "don't go together") // it is spent
}

// TestOlderSoftware: a program with one field takes the code after the password. A Mac with an old system becomes trusted,
// but shows codes only after an update. Until then the account page says why.
func TestOlderSoftware(t *testing.T) {
	r := power(t)
	stage, password := r.visitor(t)
	phone, mac := stage.at("phone/settings"), stage.another("legacy")
	mac.fill("#password", password+phone.attribute(".digits", "data-code"))
	mac.send("button.main")
	mac.see(".said", "Mail is connected")
	mac.shoot("mail", light)

	stage.open("")
	stage.send("#old-mac")
	mac.open("mac")
	phone.open("phone")
	begin(phone, mac, password)
	enter(mac, allow(phone))
	mac.see("#trust", "too old to show codes")
	mac.click("#to-account")
	mac.see("#devices", "Ada's old MacBook this Mac")
	mac.see("#devices", "Can’t show codes: OS X 10.9.5 is older than 10.11.")
	mac.open("mac")
	mac.send("#update")
	mac.see("#trust", "This Mac is trusted")
	mac.open("account")
	mac.see("#devices", "OS X 10.11.6")
	mac.until("both show codes", `document.querySelector("#devices").innerText.match(/Can show codes/g)?.length === 2`)
}

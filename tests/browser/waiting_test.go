//go:build e2e

package browser

import "testing"

// The portal's page that waits for a code asks for the state of its sign-in, also after a request has failed.
func TestWaitingPageShowsADenialAfterAnOutage(t *testing.T) {
	r := power(t)
	p := r.startAppPortal(t, r.Rack, "")
	_, link := p.invite("ann")
	computer, phone := p.newComputer(t), p.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)

	computer.runOnEachPage(`{
		const realFetch = fetch;
		window.failures = 0;
		window.fetch = async (...request) => {
			if (failures >= 2) return realFetch(...request);
			failures++;
			return new Response("", {status: 503});
		};
	}`)
	computer.beginSignIn("ann")
	computer.see("h1", "Enter your code")
	computer.until("two failed requests", `failures === 2`)

	phone.tap("#deny")
	computer.see("main", "This sign-in was not allowed")
}

//go:build e2e && !race

package models

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"layeh.com/radius"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

const (
	// A round has one sign-in of each kind. The users last for a period of their codes, and for an hour's SMS.
	roundInterval = 2 * time.Second
	appUsers      = 54
	phoneUsers    = 18

	hangingCarrier = "+41445551" // the start of its numbers

	// userPatience is when a user gives up.
	userPatience = 30 * time.Second
)

// userPool has the users of a slowSite, who take turns.
type userPool struct {
	withApp, withPhone []*poolUser
	appTurn, phoneTurn atomic.Int64
	browsers           atomic.Int64
	phones             sync.Map // a chan string with the codes for each number

	doesCarrierHang atomic.Bool
	isRADIUSDown    [2]atomic.Bool // by the gateway's last Status-Server request
}

type poolUser struct {
	login, number string
	app           *site.App
	backupCode    string // only a countedSite keeps one
}

// takeCode returns a code that hasn't been used. A node also takes that of the next period.
func (u *poolUser) takeCode() string {
	u.app.LastStep = max(u.app.LastStep+1, u.app.CurrentStep())
	return u.app.ComputeCode(u.app.LastStep)
}

// startPhones runs an SMS provider.
func (p *userPool) startPhones(t testing.TB) (address string) {
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.FormValue("to"), hangingCarrier) && p.doesCarrierHang.Load() {
			<-r.Context().Done()
		} else if code := codeInSMS.FindString(r.FormValue("text")); code != "" {
			p.findPhone(r.FormValue("to")) <- code
		}
	}))
	t.Cleanup(provider.Close)
	return provider.Listener.Addr().String()
}

func (p *userPool) findPhone(number string) chan string {
	phone, _ := p.phones.LoadOrStore(number, make(chan string, 100))
	return phone.(chan string)
}

func (p *userPool) awaitSMS(t testing.TB, number string) (code string) {
	select {
	case code = <-p.findPhone(number):
	case <-t.Context().Done():
		t.Fatal("no SMS has arrived")
	}
	return code
}

func (s *slowSite) hireUsers() {
	users := s.enrolPoolUsers("user", "+41445550", appUsers+phoneUsers)
	s.withApp, s.withPhone = users[:appUsers], users[appUsers:]
	s.addPhones(s.withPhone)
}

func (s *slowSite) enrolPoolUsers(name, carrier string, count int) (users []*poolUser) {
	var logins []string
	for i := range count {
		users = append(users, &poolUser{login: fmt.Sprint(name, i), number: fmt.Sprintf("%s%03d", carrier, i)})
		logins = append(logins, users[i].login)
	}

	s.Directory.Add(logins...)
	for _, u := range users {
		u.app, _ = s.EnrolApp(s.InviteWithID(u.login))
	}
	return users
}

func (s *slowSite) addPhones(users []*poolUser) {
	for _, u := range users {
		browser := s.SignInWithCode(u.login, u.takeCode())
		browser.ChangeAccount(site.Fields{"do": "add-phone", "number": u.number, "channel": wire.ChannelText})
		browser.ChangeAccount(site.Fields{"do": "confirm", "code": s.awaitSMS(s.T, u.number)})
	}
}

// hangOneCarrier has more users ask for an SMS in vain than a webhook has places.
func (s *slowSite) hangOneCarrier() fault {
	victims := s.enrolPoolUsers("victim", hangingCarrier, 20)
	s.addPhones(victims)

	s.doesCarrierHang.Store(true)
	for _, u := range victims {
		requestSMS(s.NewBrowser().EnterPassword(u.login))
	}
	return fault{end: func() { s.doesCarrierHang.Store(false) }}
}

// attempt is the testing.TB of one sign-in. Its failure ends only that sign-in.
type attempt struct {
	testing.TB
	ctx context.Context

	way   string
	began time.Time
	took  time.Duration
	err   error
}

func (a *attempt) Context() context.Context { return a.ctx }

func (a *attempt) Errorf(format string, args ...any) { a.Fatalf(format, args...) }
func (a *attempt) Fatal(args ...any)                 { a.Fatalf("%s", fmt.Sprint(args...)) }

func (a *attempt) Fatalf(format string, args ...any) {
	a.err = fmt.Errorf(format, args...)
	runtime.Goexit()
}

// The ways in. Each gets a site whose T is its attempt.
var waysIn = map[string]func(*slowSite, *site.Site){
	"portal": func(s *slowSite, own *site.Site) {
		u := s.takeAppUser()
		own.NewBrowser().EnterPassword(u.login).PostCode(u.takeCode()).RequireName("account")
	},
	"SMS": func(s *slowSite, own *site.Site) {
		u := s.withPhone[s.phoneTurn.Add(1)%phoneUsers]
		for len(s.findPhone(u.number)) > 0 { // they came too late for the last sign-in
			<-s.findPhone(u.number)
		}
		requestSMS(own.NewBrowser().EnterPassword(u.login)).PostCode(s.awaitSMS(own.T, u.number)).RequireName("account")
	},
	"VPN": func(s *slowSite, own *site.Site) {
		u := s.takeAppUser()
		own.RADIUSAddress = s.machines[0].radius.address
		if s.isRADIUSDown[0].Load() && !s.isRADIUSDown[1].Load() {
			own.RADIUSAddress = s.machines[1].radius.address
		}
		if reply := own.BeginVPN(u.login).EnterCode(u.takeCode()); !reply.IsAccept() {
			own.T.Fatal(reply)
		}
	},
	"agent": func(s *slowSite, own *site.Site) {
		u := s.takeAppUser()
		if answer, err := s.agentSocket.Verify(rig.Attempt{Account: u.login, Code: u.takeCode()}); answer.Outcome != wire.Accepted {
			own.T.Fatal(answer.Outcome, err)
		}
	},
}

func (p *userPool) takeAppUser() *poolUser { return p.withApp[p.appTurn.Add(1)%appUsers] }

// traffic is the sign-ins of users while a fault lasts.
type traffic struct {
	mu       sync.Mutex
	attempts []*attempt // those that have ended
	stop     func()     // waits for the others
}

// startTraffic begins a round of sign-ins at each roundInterval. Beside it, the VPN gateway watches its two servers.
func (s *slowSite) startTraffic() *traffic {
	ctx, cancel := context.WithCancel(s.T.Context())
	var users sync.WaitGroup
	f := &traffic{stop: func() { cancel(); users.Wait() }}

	repeat := func(interval time.Duration, do func()) {
		for tick := time.Tick(interval); ctx.Err() == nil; {
			do()
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	}
	users.Go(func() {
		repeat(roundInterval, func() {
			for way := range waysIn {
				users.Go(func() { s.signInOnce(way, f) })
			}
		})
	})
	for i := range s.machines {
		users.Go(func() { repeat(time.Second, func() { s.isRADIUSDown[i].Store(s.askStatusServer(ctx, i) != nil) }) })
	}
	return f
}

func (s *slowSite) signInOnce(way string, f *traffic) {
	ctx, cancel := context.WithTimeout(s.T.Context(), userPatience)
	defer cancel()
	a := &attempt{TB: s.T, ctx: ctx, way: way, began: time.Now()}
	defer func() {
		a.took = time.Since(a.began)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.attempts = append(f.attempts, a)
	}()

	own := *s.Site
	own.T, own.BrowserCount = a, 1000+int(s.browsers.Add(1))
	waysIn[way](s, &own)
}

// askStatusServer probes a RADIUS server as a gateway does (RFC 5997).
func (s *slowSite) askStatusServer(ctx context.Context, machine int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	gateway := site.Site{RADIUSAddress: s.machines[machine].radius.address}
	_, err := gateway.ExchangeRADIUS(ctx, site.VPNGateway, radius.New(radius.CodeStatusServer, []byte(rig.Secret)))
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// listSince returns the sign-ins that have begun since a time, and have ended.
func (f *traffic) listSince(from time.Time) []*attempt {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.attempts), func(a *attempt) bool { return a.began.Before(from) })
}

// summariseAttempts says how many users got in within five seconds, and how long each way in took at worst.
func summariseAttempts(attempts []*attempt) string {
	inTime, slowest := 0, map[string]time.Duration{}
	for _, a := range attempts {
		if a.err == nil && a.took <= 5*time.Second {
			inTime++
		}
		slowest[a.way] = max(slowest[a.way], a.took.Round(10*time.Millisecond))
	}
	return fmt.Sprintf("%d of %d users got in within 5 s; the slowest: %v", inTime, len(attempts), slowest)
}

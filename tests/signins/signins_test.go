//go:build e2e

// Package signins measures whole sign-ins of an ordinary OpenID client, with one node, one portal and slapd as processes of their own.
// "Sign-ins at the portal" in appliance/docs/reference/performance.md has the command and the results.
package signins

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

const (
	browsers    = 32                               // that sign in at the same time
	turns       = 8                                // of each contender
	redirectURI = "https://wiki.acme.example/back" // nothing is sent there
)

type person struct{ login, seed string }

// program is a build of strongroom with a node of its own.
type program struct {
	name, path string
	rack       *rig.Rack
}

// startPrograms returns the one that STRONGROOM_BENCH_BASELINE names, if any, and then that of this source.
func startPrograms(b *testing.B) (programs []program) {
	for _, p := range []program{{name: "baseline", path: os.Getenv("STRONGROOM_BENCH_BASELINE")}, {name: "current", path: rig.Binary(b)}} {
		if p.path != "" {
			p.rack = rig.Open(b, firmwaresim.Config{Dir: b.TempDir(), Nodes: 1, Binary: p.path})
			programs = append(programs, p)
		}
	}
	return programs
}

// contender is one way to serve people. Each of them is served once, because a code works once.
type contender struct {
	name      string
	people    []*person
	serve     func(person) error
	processes map[string][]int

	took time.Duration
	cpu  map[string]time.Duration
}

func (p program) newContender(b *testing.B) *contender {
	node := p.rack.Chassis[0].PID()
	return &contender{
		name: p.name, cpu: map[string]time.Duration{},
		processes: map[string][]int{"node": {node}, "module": findChildren(b, node), "load": {os.Getpid()}},
	}
}

// BenchmarkWholeSignIns signs STRONGROOM_BENCH_PEOPLE people in with each place for the key. Run it with -benchtime 1x.
func BenchmarkWholeSignIns(b *testing.B) {
	directory, logins := rig.StartOpenLDAP(b, ""), makeLogins(readPeopleCount(b))
	directory.Add(logins...)
	directory.AddGroup("team", logins...)
	directory.AddGroup("staff", "team")
	var contenders []*contender
	add := func(p program, place, oidcTable string) *contender {
		c, tenant := p.newContender(b), p.rack.Tenant(b)
		c.name, c.people = c.name+", "+place, enrolPeople(tenant, directory, logins)
		address := rig.FreeAddress(b)
		settings := fmt.Sprintf(portalSettings, address, directory.Table()+oidcTable, redirectURI, directory.DN("staff"))
		portal := rig.Start(b, p.path, "connect", "portal", "--config", p.rack.ClientConfig(b, tenant.Frontend, settings))
		rig.AwaitPort(b, address)
		transport := &http.Transport{MaxIdleConnsPerHost: browsers}
		b.Cleanup(transport.CloseIdleConnections)
		c.serve = func(p person) error { return newVisit("http://"+address, transport).signIn(p) }
		c.processes["portal"], c.processes["slapd"] = []int{portal.PID()}, []int{directory.PID()}
		contenders = append(contenders, c)
		return c
	}
	programs, fileTable := startPrograms(b), rig.OIDC(b)
	for _, p := range programs {
		add(p, "file", fileTable)
	}
	current := programs[len(programs)-1]
	add(current, "SoftHSM", rig.OIDCInModule(b, firmwaresim.SoftHSM))
	withTPM := add(current, "swtpm", rig.OIDCInModule(b, firmwaresim.TPM))
	withTPM.processes["swtpm"] = slices.DeleteFunc(findChildren(b, os.Getpid()), func(pid int) bool { return readName(pid) != "swtpm" })
	compareInTurns(b, contenders)
	b.ReportMetric(readPeakMemory(b, withTPM.processes["portal"][0]), "portal-peak-MB")
}

const portalSettings = `listen = %q
url = "http://%[1]s"
company = "ACME"
help = "the help desk"
secret_file = "secret"
%s
[[oidc.clients]]
id = "wiki"
ask_password = true
secret_file = "secret"
redirect_uris = [%q]
allowed_groups = [%q]
`

// BenchmarkCodes has a node verify a right code of ten times as many people, without a portal. Run it with -benchtime 1x.
func BenchmarkCodes(b *testing.B) {
	var contenders []*contender
	for _, p := range startPrograms(b) {
		c, tenant := p.newContender(b), p.rack.Tenant(b)
		c.people = enrolPeople(tenant, nil, makeLogins(10*readPeopleCount(b)))
		c.serve = func(p person) error {
			answer, err := tenant.At(0).Verify(b.Context(), p.login, wire.Verification{Code: wire.NewSecret(computeCode(p.seed))})
			if err == nil && answer.Outcome != "accepted" {
				return fmt.Errorf("the outcome is %s", answer.Outcome)
			}
			return err
		}
		contenders = append(contenders, c)
	}
	compareInTurns(b, contenders)
}

// compareInTurns alternates between the contenders, so that other work on the machine slows all of them alike.
func compareInTurns(b *testing.B, contenders []*contender) {
	b.ResetTimer()
	for turn := range turns {
		for i := range contenders {
			contenders[(turn+i)%len(contenders)].takeTurn(b, turn)
		}
	}
	b.StopTimer()
	for _, c := range contenders {
		count := float64(len(c.people))
		line := fmt.Sprintf("%-17s %6.1f a second (ratio %.2f); CPU ms each:", c.name, count/c.took.Seconds(), contenders[0].took.Seconds()/c.took.Seconds())
		for _, name := range slices.Sorted(maps.Keys(c.cpu)) {
			line += fmt.Sprintf(" %s %.3f", name, c.cpu[name].Seconds()*1000/count)
		}
		b.Log(line)
	}
}

func (c *contender) takeTurn(b *testing.B, turn int) {
	before, began := readCPUTimes(b, c.processes), time.Now()
	forEachPerson(c.people[turn*len(c.people)/turns:(turn+1)*len(c.people)/turns], func(p *person) {
		if err := c.serve(*p); err != nil {
			b.Errorf("%s, %s: %v", c.name, p.login, err)
		}
	})
	c.took += time.Since(began)
	for name, used := range readCPUTimes(b, c.processes) {
		c.cpu[name] += used - before[name]
	}
}

func readPeopleCount(b *testing.B) int {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("STRONGROOM_BENCH_PEOPLE"), "1000"))
	rig.Check(b, err)
	return count
}

func makeLogins(count int) (logins []string) {
	for i := range count {
		logins = append(logins, fmt.Sprintf("user%05d", i))
	}
	return logins
}

// enrolPeople gives each person an account with an app. With a directory, the account has their id.
func enrolPeople(tenant *rig.Tenant, directory *rig.Directory, logins []string) (people []*person) {
	for _, login := range logins {
		people = append(people, &person{login: login})
	}
	forEachPerson(people, func(p *person) {
		if t := tenant.T(); directory != nil {
			_, err := tenant.At(0).PutAccount(t.Context(), p.login, wire.NewAccount{Person: &wire.Person{ID: directory.ID(p.login), Login: p.login}})
			rig.Check(t, err)
		}
		p.seed = tenant.Named(p.login).Import()
	})
	awaitDeliveredNotices(tenant)
	return people
}

// awaitDeliveredNotices keeps the notices of enrolments out of the measurement. They would burden only the node that has enrolled last.
func awaitDeliveredNotices(tenant *rig.Tenant) {
	rig.Eventually(tenant.T(), func(ctx context.Context) error {
		found, err := tenant.Rack.Operator.GetTenant(ctx, tenant.Name)
		if err == nil && found.Frontend.Waiting > 0 {
			return fmt.Errorf("%d notices wait", found.Frontend.Waiting)
		}
		return err
	})
}

func forEachPerson(people []*person, do func(*person)) {
	queue := make(chan *person, len(people))
	for _, p := range people {
		queue <- p
	}
	close(queue)
	var workers sync.WaitGroup
	for range browsers {
		workers.Go(func() {
			for p := range queue {
				do(p)
			}
		})
	}
	workers.Wait()
}

//go:build e2e

package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

const (
	warmUp       = 3 * time.Second
	measuredTime = 12 * time.Second
	// userPatience is the time within which a user should be in.
	userPatience = 5 * time.Second
)

// company is a site with connectors, and with users for each of them.
type company struct {
	*site
	speed   swtpm.Speed
	rows    *regexp.Regexp // selects them
	atAll   []*path        // through all three nodes
	atOne   []*path        // the same through the first node alone, which this machine can overload
	tenfold []*path        // the same as atOne, with imitatePAM
	noisy   *path          // another gateway of that RADIUS connector
	portal  string         // the URL of that portal
	oneNode []*firmwaresim.Chassis

	directory *rig.Directory
	mail      *rig.MailServer
}

// BenchmarkOverload prints its tables. "Overload" in tests/bench/README.md describes them.
func BenchmarkOverload(b *testing.B) {
	c := newCompany(b)
	for chip := range strings.SplitSeq(cmp.Or(os.Getenv("STRONGROOM_BENCH_CHIPS"), "Infineon,Nuvoton"), ",") {
		c.speed = rig.FindSpeed(b, chip)
		c.measureLoads()
		c.measureMailAfterRush()
		c.measureFloods()
	}
}

func newCompany(b *testing.B) *company {
	c := &company{site: newSite(b), rows: regexp.MustCompile(os.Getenv("STRONGROOM_BENCH_ROWS"))}
	c.oneNode = c.Chassis[:1]
	c.directory, c.mail = rig.StartOpenLDAP(b, ""), rig.StartMailServer(b)
	portalTables := c.directory.Table() + fmt.Sprintf("[smtp]\nurl = %q\nfrom = '2fa@acme.example'\n", c.mail.Clear)

	startPaths := func(suffix string, nodes []*firmwaresim.Chassis) (paths []*path) {
		var gateway, portal *path
		gateway, c.noisy = c.startRADIUS("radius"+suffix, nodes)
		portal, c.portal = c.startPortal("portal"+suffix, nodes, portalTables)
		return []*path{c.startAgent("agent"+suffix, nodes), gateway, portal, c.describePAM("pam"+suffix, nodes)}
	}
	c.atAll, c.atOne = startPaths("-all", c.Chassis), startPaths("-one", c.oneNode)

	// A user is at one place at a time. Those at RADIUS wait ten seconds for a refusal.
	for i, count := range []int{300, 2000, 300, 300} {
		var people *rig.Directory
		if c.atOne[i].prepare != nil {
			people = c.directory
		}
		c.atOne[i].addUsers(c.enrolUsers(strings.ToLower(c.atOne[i].name), count, people))
		c.atAll[i].idle = c.atOne[i].idle
	}
	c.noisy.idle = c.atOne[1].idle
	c.sendNoticesTo(c.portal) // only now, so that the enrolments cause no mail

	c.tenfold = slices.Clone(c.atOne)
	c.tenfold[3] = c.imitatePAM("pam-tenfold", c.oneNode)
	c.tenfold[3].idle = c.atOne[3].idle
	return c
}

func (c *company) capacityOf(p *path) float64 {
	return c.speed.CodesPerSecond(swtpm.SignInCommands[p.cost], !c.borrows)
}

// tally is what became of the sign-ins of a row.
type tally struct {
	from time.Time // the end of the warm-up

	mu       sync.Mutex // guards what follows
	answered int        // accepted within the measured time
	begun    map[outcome]int
	waits    []time.Duration // of those who got in
}

func newTally() *tally { return &tally{from: time.Now().Add(warmUp), begun: map[outcome]int{}} }

func (t *tally) record(result outcome, waited time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at := time.Since(t.from); result == accepted && at >= 0 && at < measuredTime {
		t.answered++
	}

	t.begun[result]++
	if result == accepted {
		t.waits = append(t.waits, waited)
	}
}

func (t *tally) countAll() int { return t.begun[accepted] + t.begun[busy] + t.begun[rejected] }

func (t *tally) findWait(quantile float64) time.Duration {
	if len(t.waits) == 0 {
		return 0
	}
	slices.Sort(t.waits)
	return t.waits[int(quantile*float64(len(t.waits)-1))].Round(10 * time.Millisecond)
}

func sendUsers(p *path, perSecond float64, report func(outcome, time.Duration)) flood {
	return arriveAtRandom(perSecond, func(context.Context, int) { p.signInNextUser(report) })
}

// beginRow prepares the users on fast chips, and slows those down. The context ends with the row's load.
func (c *company) beginRow(paths ...*path) context.Context {
	c.setSpeed(swtpm.Speed{})
	for _, p := range paths {
		p.signInNextUser(func(outcome, time.Duration) {}) // opens the connector's connection
		for range len(p.idle) {
			u := <-p.idle
			if p.prepare != nil {
				p.prepare(u)
			}
			p.idle <- u
		}
	}

	c.setUsualTiming(c.speed)
	return rig.Deadline(c.t, warmUp+measuredTime)
}

func (c *company) measureLoads() {
	fmt.Printf("\n%s: sign-ins a second\n  %-22s %8s %8s %8s %6s %6s %6s %8s %7s %9s\n", c.speed.Chip,
		"load", "capacity", "offered", "accepted", "share", "users", "busy", "rejected", "median", "recovery")
	for i := range c.atAll {
		c.measureLoad("half, 3 nodes", c.atAll[i], 0.5, 3*c.capacityOf(c.atAll[i]))
		c.measureLoad("3 times", c.atOne[i], 3, c.capacityOf(c.atOne[i]))
		c.measureLoad("10 times", c.tenfold[i], 10, c.capacityOf(c.atOne[i]))
	}
}

func (c *company) measureLoad(load string, p *path, times, capacity float64) {
	name := p.name + ", " + load
	if !c.rows.MatchString(name) {
		return
	}

	ctx := c.beginRow(p)
	result := newTally()
	stop := sendUsers(p, times*capacity, result.record).start(ctx)
	<-ctx.Done()
	recovery := "-"
	if times > 1 {
		recovery = c.measureRecovery(p).String()
	}
	stop()

	perSecond := float64(result.answered) / measuredTime.Seconds()
	share := perSecond / capacity
	if times < 1 {
		share = float64(result.begun[accepted]) / float64(result.countAll())
	}
	fmt.Printf("  %-22s %8.1f %8.1f %8.1f %6.2f %6d %6d %8d %7v %9s\n", name, capacity, times*capacity, perSecond, share,
		result.countAll(), result.begun[busy], result.begun[rejected], result.findWait(0.5), recovery)
}

// measureRecovery sends one user a second after a load has ended. It returns the time from which all got in within two seconds.
func (c *company) measureRecovery(p *path) (recovery time.Duration) {
	var mu sync.Mutex
	var probes sync.WaitGroup
	tick := time.Tick(time.Second)
	for second := range time.Duration(9) {
		probes.Go(func() {
			p.signInNextUser(func(result outcome, waited time.Duration) {
				mu.Lock()
				defer mu.Unlock()
				if result != accepted || waited > 2*time.Second {
					recovery = max(recovery, (second+1)*time.Second)
				}
			})
		})
		<-tick
	}
	probes.Wait()
	return recovery
}

// measureMailAfterRush adds a factor when a rush at the portal ends, and waits for the security mail about that.
func (c *company) measureMailAfterRush() {
	const name = "a security mail after a rush at the portal"
	if !c.rows.MatchString(name) {
		return
	}

	portal := c.atOne[2]
	ctx := c.beginRow(portal)
	stop := sendUsers(portal, 3*c.capacityOf(portal), func(outcome, time.Duration) {}).start(ctx)
	<-ctx.Done()
	ended := time.Now()
	defer stop()

	owner := c.enrolUsers("owner"+strings.ToLower(c.speed.Chip), 1, c.directory)[0]
	c.mail.Got(1, owner.name+"@mail.example", "")
	fmt.Printf("\n%s: %s takes %v, with the enrolment\n", c.speed.Chip, name, time.Since(ended).Round(10*time.Millisecond))
}

func (c *company) measureFloods() {
	agent, node := c.atOne[0], c.oneNode[0]
	frontend := c.newClient(c.issueKey("noisy"+strings.ToLower(c.speed.Chip)), c.oneNode)
	peak := func(p *path) flood { return sendUsers(p, 3*c.capacityOf(p), func(outcome, time.Duration) {}) }

	fmt.Printf("\n%s: users of other sources, at one node\n  %-34s %6s %11s %6s %7s %7s\n", c.speed.Chip,
		"flood", "users", "in time", "share", "median", "longest")
	for _, row := range []struct {
		name   string
		flood  flood
		source *path // whose users aren't bystanders
	}{
		{"a VPN's restart", restartVPN(c.noisy), nil},
		{"16 loops repeat a code", repeatOneCode(frontend), nil},
		{"16 loops check a browser", checkBrowsers(frontend), nil},
		{"16 loops enrol", enrolInLoops(frontend, 16), nil},
		{"32 loops reconnect", reconnectInLoops(node), nil},
		{"wrong codes for new names", sendWrongCodes(frontend, 50, 1_000_000), nil},
		{"an import", c.importTokens(c.oneNode), nil},
		{"a triple peak at the agent", peak(agent), agent},
		{"a triple peak at a gateway", peak(c.noisy), nil},
		{"the same, with a pause of the node", c.pauseDuring(peak(c.noisy), node), nil},
		{"a stranger at the portal", c.postVetoForms(c.portal, rig.Patience), nil},
		{"the same, hanging up after 60 ms", c.postVetoForms(c.portal, 60*time.Millisecond), nil},
		{"a stranger at the API's port", openConnections(c.oneNode, (*firmwaresim.Chassis).APIAddr), nil},
		{"a stranger at the nodes' port", openConnections(c.oneNode, (*firmwaresim.Chassis).ClusterAddr), nil},
	} {
		if c.rows.MatchString(row.name) {
			bystanders := slices.DeleteFunc(slices.Clone(c.atOne), func(p *path) bool { return p == row.source })
			c.measureFlood(row.name, row.flood, bystanders)
		}
	}
}

// pauseDuring stops a node for two seconds, in the middle of a flood.
func (c *company) pauseDuring(f flood, node *firmwaresim.Chassis) flood {
	return func(ctx context.Context) {
		defer f.start(ctx)()
		<-time.After(warmUp + measuredTime/3)
		errPause := node.Pause()
		<-time.After(2 * time.Second)
		if err := errors.Join(errPause, node.Resume()); err != nil {
			c.t.Error(err)
		}
		<-ctx.Done()
	}
}

// measureFlood sends two users a second through the paths in turn. Nobody tries twice.
func (c *company) measureFlood(name string, f flood, paths []*path) {
	ctx := c.beginRow(paths...)
	stop := f.start(ctx)
	<-time.After(warmUp)

	result := newTally()
	var late sync.Map // the paths of users who weren't in in time
	var users sync.WaitGroup
	for n, tick := 0, time.Tick(time.Second/2); ctx.Err() == nil; n++ {
		p := paths[n%len(paths)]
		users.Go(func() {
			p.signInNextUser(func(o outcome, waited time.Duration) {
				result.record(o, waited)
				if o != accepted || waited > userPatience {
					late.Store(n, p.name)
				}
			})
		})
		<-tick
	}
	users.Wait()
	stop()

	var missed []string
	for _, path := range late.Range {
		missed = append(missed, path.(string))
	}
	inTime := result.countAll() - len(missed)
	fmt.Printf("  %-34s %6d %11d %6.2f %7v %7v  %s\n", name, result.countAll(), inTime, float64(inTime)/float64(result.countAll()),
		result.findWait(0.5), result.findWait(1), strings.Join(slices.Compact(slices.Sorted(slices.Values(missed))), " "))
}

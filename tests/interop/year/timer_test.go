//go:build interop

package year

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// timer does what systemd does with a timer of the package and its service. systemd-analyze reads the times.
type timer struct {
	t          *testing.T
	command    []string
	calendar   string
	persistent bool
	afterBoot  time.Duration // 0: not after a boot
	delay      time.Duration // the longest random one
	last       time.Time     // when it last ran
	due        []time.Time
}

// newTimer reads a unit such as "strongroom-renew@web". here says where the machine's files are in the test.
func newTimer(t *testing.T, unit string, here *strings.Replacer) *timer {
	name, instance, isTemplate := strings.Cut(unit, "@")
	if isTemplate {
		name += "@"
	}
	times, service := readUnit(t, name+".timer", "Timer"), readUnit(t, name+".service", "Service")
	for key := range times {
		if !slices.Contains([]string{"OnCalendar", "Persistent", "OnBootSec", "RandomizedDelaySec"}, key) {
			t.Fatalf("%s.timer has %s, which this test doesn't simulate", name, key)
		}
	}
	return &timer{
		t: t, command: strings.Fields(here.Replace(strings.ReplaceAll(service["ExecStart"], "%i", instance))),
		calendar: times["OnCalendar"], persistent: slices.Contains([]string{"yes", "true"}, times["Persistent"]),
		afterBoot: span(t, times["OnBootSec"]), delay: span(t, times["RandomizedDelaySec"]),
	}
}

func readUnit(t *testing.T, file, section string) map[string]string {
	text, err := os.ReadFile(root + "/appliance/package/systemd/" + file)
	rig.Check(t, err)
	_, lines, _ := strings.Cut(string(text), "["+section+"]\n")
	lines, _, _ = strings.Cut(lines, "\n[")
	keys := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(lines, -1) {
		keys[m[1]] = m[2]
	}
	return keys
}

func analyze(t *testing.T, arguments, pattern string) string {
	out := rig.Shell(t, ".", "TZ=UTC systemd-analyze "+arguments)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		t.Fatalf("systemd-analyze %s: %s", arguments, out)
	}
	return found[1]
}

func span(t *testing.T, text string) time.Duration {
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(analyze(t, fmt.Sprintf("timespan %q", text), `s: (\d+)`), 10, 64)
	rig.Check(t, err)
	return time.Duration(n) * time.Microsecond
}

func (k *timer) after(base time.Time) time.Time {
	text := analyze(k.t, fmt.Sprintf("calendar --base-time=@%d %q", base.Unix(), k.calendar), `Next elapse: \w+ (.*) UTC`)
	next, err := time.Parse(time.DateTime, text)
	rig.Check(k.t, err)
	return next.Add(k.delay)
}

// boot starts the timer with its machine.
func (k *timer) boot(now time.Time) {
	k.due = []time.Time{k.after(now)}
	if k.afterBoot > 0 {
		k.due = append(k.due, now.Add(k.afterBoot+k.delay))
	}
	if k.persistent && !k.last.IsZero() && k.after(k.last).Before(now) {
		k.due = append(k.due, now.Add(k.delay))
	}
}

// elapses says whether the service has to run now. However often it was due since the last call, it runs once.
func (k *timer) elapses(now time.Time) bool {
	if !slices.ContainsFunc(k.due, now.After) {
		return false
	}
	k.last, k.due = now, []time.Time{k.after(now)}
	return true
}

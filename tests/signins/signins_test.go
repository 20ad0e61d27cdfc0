//go:build e2e

// Package signins measures whole sign-ins of an ordinary OpenID client, with one node, one portal and slapd as processes of their own.
// "Sign-ins at the portal" in appliance/docs/evaluate/performance.md has the command and the results.
package signins

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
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
	redirectURI = "https://wiki.acme.example/back" // nothing is sent there
)

type person struct{ login, seed string }

// BenchmarkWholeSignIns signs each of STRONGROOM_BENCH_PEOPLE people in once. Run it with -benchtime 1x.
func BenchmarkWholeSignIns(b *testing.B) {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("STRONGROOM_BENCH_PEOPLE"), "3000"))
	rig.Check(b, err)
	rack := rig.Open(b, firmwaresim.Config{Dir: b.TempDir(), Nodes: 1})
	tenant, directory := rack.Tenant(b), rig.StartOpenLDAP(b, "")
	people := hirePeople(b, tenant, directory, count)
	portal := tenant.Portal(directory.Table() + rig.OIDC(b) + fmt.Sprintf(
		"[[oidc.clients]]\nid = \"wiki\"\nask_password = true\nsecret_file = \"secret\"\nredirect_uris = [%q]\nallowed_groups = [%q]\n",
		redirectURI, directory.DN("staff")))
	transport := &http.Transport{MaxIdleConnsPerHost: browsers}
	defer transport.CloseIdleConnections()

	processes := map[string][]int{
		"portal": {portal.PID()}, "node": {rack.Chassis[0].PID()}, "module": findChildren(b, rack.Chassis[0].PID()), "slapd": {directory.PID()},
		"load": {os.Getpid()},
	}
	before, began := readCPUTimes(b, processes), time.Now()
	b.ResetTimer()
	forEachPerson(people, func(p *person) {
		jar, _ := cookiejar.New(nil)
		v := visit{portalURL: portal.URL, web: &http.Client{Transport: transport, Jar: jar}}
		if err := v.signIn(*p); err != nil {
			b.Errorf("%s: %v", p.login, err)
		}
	})
	b.StopTimer()
	b.ReportMetric(float64(count)/time.Since(began).Seconds(), "sign-ins/s")
	for name, used := range readCPUTimes(b, processes) {
		b.ReportMetric((used-before[name]).Seconds()*1000/float64(count), name+"-CPU-ms")
	}
	b.ReportMetric(readPeakMemory(b, portal.PID()), "portal-peak-MB")
}

// hirePeople gives each person an account with their id, an app, and a group within a group.
func hirePeople(b *testing.B, tenant *rig.Tenant, directory *rig.Directory, count int) []*person {
	var people []*person
	var logins []string
	for i := range count {
		logins = append(logins, fmt.Sprintf("user%05d", i))
		people = append(people, &person{login: logins[i]})
	}
	directory.Add(logins...)
	directory.AddGroup("team", logins...)
	directory.AddGroup("staff", "team")
	forEachPerson(people, func(p *person) {
		_, err := tenant.At(0).PutAccount(b.Context(), p.login, wire.NewAccount{Person: &wire.Person{ID: directory.ID(p.login), Login: p.login}})
		rig.Check(b, err)
		p.seed = tenant.Named(p.login).Import()
	})
	return people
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

// visit is a new browser, and the client's server. After an error it sends nothing more.
type visit struct {
	portalURL string
	web       *http.Client
	page      string // the last answer
	err       error
}

var (
	hiddenFieldPattern = regexp.MustCompile(`name="(csrf|flow)" value="([^"]*)"`)
	codePattern        = regexp.MustCompile(`[?;]code=([\w-]+)`)
)

// signIn makes five requests: the page for the password, the password, the code, the tokens and userinfo.
func (v *visit) signIn(p person) error {
	request := url.Values{"client_id": {"wiki"}, "response_type": {"code"}, "scope": {"openid profile email groups"}, "redirect_uri": {redirectURI}}
	v.readAnswer(v.web.Get(v.portalURL + "/oidc/authorize?" + request.Encode()))
	v.submitForm("/oidc/password", url.Values{"user": {p.login}, "password": {rig.Password}})
	v.submitForm("/step/code", url.Values{"code": {computeCode(p.seed)}})
	code := codePattern.FindStringSubmatch(v.page)
	if code == nil {
		return cmp.Or(v.err, fmt.Errorf("no authorisation code is on %s", v.page))
	}
	v.post("/oidc/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {code[1]}, "redirect_uri": {redirectURI}, "client_id": {"wiki"}, "client_secret": {rig.Secret},
	})
	var tokens map[string]any
	_ = json.Unmarshal([]byte(v.page), &tokens) // without a token, userinfo fails
	v.post("/oidc/userinfo", url.Values{"access_token": {fmt.Sprint(tokens["access_token"])}})
	if v.err == nil && !strings.Contains(v.page, `"`+p.login+`@mail.example"`) {
		return fmt.Errorf("userinfo answers %s", v.page)
	}
	return v.err
}

func (v *visit) submitForm(path string, fields url.Values) {
	_, form, _ := strings.Cut(v.page, `action="`+path+`"`)
	for _, field := range hiddenFieldPattern.FindAllStringSubmatch(form, 2) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	v.post(path, fields)
}

func (v *visit) post(path string, fields url.Values) {
	if v.err == nil {
		v.readAnswer(v.web.PostForm(v.portalURL+path, fields))
	}
}

func (v *visit) readAnswer(response *http.Response, err error) {
	if v.err = err; err != nil {
		return
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	v.page, v.err = string(body), err
	if response.StatusCode != http.StatusOK {
		v.err = fmt.Errorf("%s answers %s: %.1200s", response.Request.URL.Path, response.Status, body)
	}
}

// computeCode follows RFC 6238. rig.TOTP would start a process for each code.
func computeCode(seed string) string {
	key, _ := base32.StdEncoding.DecodeString(seed)
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix()/30)))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0x0f
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

// readStatus returns the fields of a process after its name, as in proc_pid_stat(5): the state is the first. It is empty for a process
// that has ended.
func readStatus(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
}

func findChildren(b *testing.B, parent int) (children []int) {
	folders, err := filepath.Glob("/proc/[0-9]*")
	rig.Check(b, err)
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if status := readStatus(pid); len(status) > 1 && status[1] == strconv.Itoa(parent) {
			children = append(children, pid)
		}
	}
	return children
}

func readCPUTimes(b *testing.B, processes map[string][]int) map[string]time.Duration {
	const userField, systemField, tick = 11, 12, 10 * time.Millisecond
	times := map[string]time.Duration{}
	for name, pids := range processes {
		for _, pid := range pids {
			for _, field := range readStatus(pid)[userField : systemField+1] {
				ticks, err := strconv.Atoi(field)
				rig.Check(b, err)
				times[name] += time.Duration(ticks) * tick
			}
		}
	}
	return times
}

// readPeakMemory returns the largest resident size that a process has had, in MB.
func readPeakMemory(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	rig.Check(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes float64
	_, err = fmt.Sscan(rest, &kibibytes)
	rig.Check(b, err)
	return kibibytes * 1024 / 1e6
}

//go:build e2e

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/s3test"
)

// The scripts in testdata/script are the tests of the command line and its documentation. They run the real binary on
// real SoftHSM tokens.

const softHSM = "/usr/lib/softhsm/libsofthsm2.so"

func TestMain(m *testing.M) {
	testscript.Main(withSharedNode{m}, map[string]func(){"strongroom": main})
}

// withSharedNode ends the node that scripts share after the tests.
type withSharedNode struct{ *testing.M }

func (m withSharedNode) Run() int {
	code := m.M.Run()
	if err := endShared(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

func TestScripts(t *testing.T) {
	need.Installed(t, "softhsm2-util", "openssl", "ssh-keygen", "swtpm", "tpm2_clear")
	testscript.Run(t, testscript.Params{
		Dir:                "testdata/script",
		RequireUniqueNames: true,
		Setup: func(e *testscript.Env) error {
			need.ForScript(e.T().(testing.TB))
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("SOFTHSM", softHSM)
			e.Setenv("GOGC", os.Getenv("GOGC"))
			// As make sets it, and otherwise without the race detector's second at each program's end.
			e.Setenv("GORACE", cmp.Or(os.Getenv("GORACE"), "atexit_sleep_ms=0"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"chassis":  chassis,
			"tenant":   tenant,
			"newtoken": blankToken,
			"operator": newOperator,
			"await":    await,
			"boots":    boots,
			"chip":     chip,
			"exits":    exits,
			"occupy":   occupy,
			"bucket":   newBucket,
		},
	})
}

// newOperator FOLDER AUTHORITY makes an operator's SSH key, in a folder that will have the authority's certificate.
func newOperator(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: operator folder authority")
	}
	o := firmwaresim.Credentials{Dir: ts.MkAbs(args[0])}
	ts.Check(errors.Join(o.MakeOperator(), os.Symlink(ts.MkAbs(args[1]), o.AuthorityFile())))
}

// chassis ID makes a virtual node, or a safe: a token, a PIN file, a configuration ID/strongroom.toml on free ports, and the
// variables ID_RAFT, ID_API, ID_MONITOR, and ID_LOG: an address for the public log, which is off.
func chassis(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: chassis id")
	}
	ports, err := makeChassis(ts.MkAbs(args[0]), args[0])
	ts.Check(err)
	for i, name := range []string{"_RAFT", "_API", "_MONITOR", "_LOG"} {
		ts.Setenv(args[0]+name, ports[i])
	}
}

func makeChassis(dir, id string) (addresses []string, err error) {
	ports, err := firmwaresim.ChoosePorts(4)
	if err != nil {
		return nil, err
	}
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for name, content := range map[string]string{
		"softhsm2.conf": fmt.Sprintf("directories.tokendir = %s/tokens\nobjectstore.backend = file\nlog.level = "+
			"ERROR\n", dir) + pkcs11.SoftHSMMechanisms,
		"pin": "user-pin-of-" + id + "\n",
		"strongroom.toml": fmt.Sprintf(`[node]
id = %q
data_dir = "%[2]s/data"
[cluster]
listen = %[3]q
heartbeat = "700ms"
[api]
listen = %[4]q
metrics_listen = %[5]q
[module]
path = %[6]q
token_label = %[1]q
pin_file = "%[2]s/pin"
softhsm2_conf = "%[2]s/softhsm2.conf"
sessions = 4
[limits]
min_free_mib = 16
`, id, dir, addresses[0], addresses[1], addresses[2], softHSM),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			return nil, err
		}
	}
	return addresses, initToken(dir, id)
}

// newtoken ID initialises the chassis's token, whatever was on it.
func blankToken(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: newtoken id")
	}
	ts.Check(initToken(ts.MkAbs(args[0]), args[0]))
}

func initToken(dir, id string) error {
	tokens := filepath.Join(dir, "tokens")
	if err := errors.Join(os.RemoveAll(tokens), os.Mkdir(tokens, 0o700)); err != nil {
		return err
	}
	c := exec.Command("softhsm2-util", "--init-token", "--free", "--label", id, "--pin", "user-pin-of-"+id, "--so-pin",
		"officer-pin-of-"+id)
	c.Env = append(os.Environ(), "SOFTHSM2_CONF="+filepath.Join(dir, "softhsm2.conf"))
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("softhsm2-util: %w\n%s", err, out)
	}
	return nil
}

// sharedNode is a cluster of one node, for all scripts that need no node of their own.
type sharedNode struct {
	dir          string
	api, monitor string
	serve        *exec.Cmd
}

var (
	shared  = sync.OnceValues(startShared)
	tenants atomic.Int64
	started *sharedNode
)

func startShared() (*sharedNode, error) {
	dir, err := os.MkdirTemp("", "strongroom-scripts")
	if err != nil {
		return nil, err
	}
	started = &sharedNode{dir: dir}
	addresses, err := makeChassis(dir, "n1")
	if err != nil {
		return nil, err
	}
	started.api, started.monitor = addresses[1], addresses[2]
	config := filepath.Join(dir, "strongroom.toml")
	operator := firmwaresim.Credentials{Dir: filepath.Join(dir, "operator")}
	if err := operator.MakeOperator(); err != nil {
		return nil, err
	}
	safe := filepath.Join(dir, "safe")
	if _, err := makeChassis(safe, "safe"); err != nil {
		return nil, err
	}
	found := exec.Command("strongroom", "init", "--config", config, "--safe", filepath.Join(safe, "strongroom.toml"),
		"--trust-domain", "strongroom.test", "--operator", "admin="+filepath.Join(operator.Dir, "operator.pub"))
	found.Stdin = strings.NewReader("officer-pin-of-safe\n")
	out, err := found.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("strongroom init: %w\n%s", err, out)
	}
	if err := os.Symlink(filepath.Join(dir, "data", "authority.pem"), operator.AuthorityFile()); err != nil {
		return nil, err
	}
	started.serve = exec.Command("strongroom", "serve", "--config", config)
	if err := started.serve.Start(); err != nil {
		return nil, err
	}
	return started, awaitStatus(started.monitor, "/readyz", "200")
}

func endShared() error {
	if started == nil || started.serve == nil || started.serve.Process == nil {
		return nil
	}
	return errors.Join(started.serve.Process.Signal(os.Interrupt), started.serve.Wait(), os.RemoveAll(started.dir))
}

// tenant ROLE gives the script a tenant of its own in the cluster that scripts share: the variables TENANT, API and
// MONITOR, the credentials operator, auditor and web (a front-end), and a client configuration with those of the role.
func tenant(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: tenant operator|auditor|web")
	}
	n, err := shared()
	ts.Check(err)
	name := fmt.Sprintf("acme-%d", tenants.Add(1))
	ts.Setenv("TENANT", name)
	ts.Setenv("API", n.api)
	ts.Setenv("MONITOR", n.monitor)
	ts.Check(os.Symlink(filepath.Join(n.dir, "operator"), ts.MkAbs("operator")))
	config := ts.MkAbs(".config/strongroom")
	ts.Check(os.MkdirAll(config, 0o700))
	as := func(who string) {
		text := fmt.Sprintf("nodes = [%q]\ncredentials = %q\n", n.api, ts.MkAbs(who))
		ts.Check(os.WriteFile(filepath.Join(config, "client.toml"), []byte(text), 0o600))
	}
	as("operator")
	ts.Check(ts.Exec("strongroom", "client", "admit", "--role", "frontend", "--tenant", name, "--name", "web-1",
		"--out", "web", "--new-tenant", "--yes"))
	ts.Check(ts.Exec("strongroom", "client", "admit", "--role", "auditor", "--name", name, "--names-of", name,
		"--out", "auditor", "--yes"))
	as(args[0])
}

// await ADDRESS PATH STATUS waits until monitoring answers PATH with STATUS.
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: await address path status")
	}
	ts.Check(awaitStatus(args[0], args[1], args[2]))
}

func awaitStatus(address, path, status string) error {
	var last string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		answer, err := http.Get("http://" + address + path)
		if err != nil {
			last = err.Error()
			continue
		}
		var body bytes.Buffer
		_, _ = body.ReadFrom(answer.Body)
		answer.Body.Close()
		if last = fmt.Sprint(answer.StatusCode); last == status {
			return nil
		}
		last += " " + body.String()
	}
	return fmt.Errorf("%s%s is not %s in time: %s", address, path, status, last)
}

// exits CODE COMMAND... runs a command that has to end with that code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits code[,code] command args...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := "0"
	if ended, ok := err.(*exec.ExitError); ok {
		code = fmt.Sprint(ended.ExitCode())
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if !slices.Contains(strings.Split(args[0], ","), code) {
		ts.Fatalf("exit code %s, want %s", code, args[0])
	}
}

// occupied are the addresses that occupy took.
var occupied sync.Map

// occupy ADDRESS takes an address; ! occupy ADDRESS gives it back.
func occupy(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: [!] occupy address")
	}
	if neg {
		l, _ := occupied.Load(args[0])
		ts.Check(l.(net.Listener).Close())
		return
	}
	l, err := net.Listen("tcp", args[0])
	ts.Check(err)
	occupied.Store(args[0], l)
	ts.Defer(func() { _ = l.Close() })
}

// bucket VARIABLE starts an S3 server with the bucket "backups", and sets the variable to its URL.
func newBucket(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: bucket variable")
	}
	s := httptest.NewServer(s3test.NewFake())
	ts.Defer(s.Close)
	ts.Setenv(args[0], s.URL)
}

//go:build e2e

package faults

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// askOnNode runs a command on a node, as somebody who has no key.
func askOnNode(t *testing.T, c *firmwaresim.Chassis, args ...string) (said string) {
	command := exec.Command(rig.Binary(t), append(args, "--config", c.ConfigFile())...)
	command.Env = append(rig.ClockEnv(), "HOME="+t.TempDir())
	out, _ := command.CombinedOutput() // a rack has no backups, so the status never exits with 0
	return string(out)
}

// awaitStatus waits until the status on a node matches a pattern. rig.Eventually gives it a minute.
func awaitStatus(t *testing.T, c *firmwaresim.Chassis, pattern string) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		if said := askOnNode(t, c, "cluster", "status"); !regexp.MustCompile(pattern).MatchString(said) {
			return fmt.Errorf("the status doesn't match %s:\n%s", pattern, said)
		}
		return nil
	})
}

const usersSignIn = `^strongroom: users can sign in`

func startRADIUS(t *testing.T, x *rig.Tenant, name, ldap string) rig.Connector {
	key, err := x.Rack.IssueClient(rig.Deadline(t, rig.Patience), "verifier", x.Name, name)
	rig.Check(t, err)
	const gateway = "[[clients]]\nnetwork = '127.0.0.1/32'\nsecret_file = 'secret'\nservice = 'vpn'\naccepts = ['challenge']\n" +
		"gateway_checks_password = true"
	return x.Rack.Connector(t, "radius", key, "listen = '127.0.0.1:0'\n"+ldap+gateway)
}

func TestStatusNamesAWrongDirectoryPassword(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	directory := rig.StartDirectory(t, "dora")
	startRADIUS(t, r.Tenant(t), "vpn-1", directory.Table())
	awaitStatus(t, r.Chassis[0], usersSignIn)
	setPassword := func(old, next string) {
		rig.Shell(t, "", fmt.Sprintf("LDAPTLS_CACERT=%s ldappasswd -x -H %s -D %q -w %q -s %q",
			directory.Authority, directory.LDAPS, directory.BindDN, old, next))
	}

	setPassword(rig.SearcherPassword, "another password 43")
	awaitStatus(t, r.Chassis[1], `^strongroom: some or all users can't sign in\n.*1\. critical: radius .* no ready server: `+
		`vpn-1 is not ready, and says "directory: .*`)
	setPassword("another password 43", rig.SearcherPassword)
	awaitStatus(t, r.Chassis[1], usersSignIn)
}

func TestStatusNamesAStoppedPortalUntilItRuns(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	x := r.Tenant(t)
	portal := x.Portal("")
	awaitStatus(t, r.Chassis[0], usersSignIn)

	portal.Stop()
	awaitStatus(t, r.Chassis[0], `1\. critical: portal .* no ready server: .* is silent since`)
	x.Portal("")
	awaitStatus(t, r.Chassis[0], usersSignIn)
}

func TestStatusNamesABlockedServerUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	x := r.Tenant(t)
	startRADIUS(t, x, "vpn-1", "")
	blocked := startRADIUS(t, x, "vpn-2", "")
	awaitStatus(t, r.Chassis[0], `(?s)vpn-1 +radius +ready .*vpn-2 +radius +ready `)
	before := r.Head(t)

	blocked.Pause()
	defer blocked.Kill()
	awaitStatus(t, r.Chassis[0], usersSignIn+`(?s).*warning: radius of tenant \S+: vpn-2 is silent since`)
	if after := r.Head(t); after != before {
		t.Errorf("reports and the status have written %d log entries", after-before)
	}

	seen, err := r.Operator.GetCluster(t.Context())
	rig.Check(t, err)
	silent := seen.Connectors[slices.IndexFunc(seen.Connectors, func(c wire.Connector) bool { return c.State == "silent" })]
	rig.Check(t, r.Approved(t.Context())(r.Operator.Suspend(t.Context(), wire.Suspension{Client: silent.Client})))
	if said := askOnNode(t, r.Chassis[0], "cluster", "status"); strings.Contains(said, "vpn-2") {
		t.Errorf("after its removal:\n%s", said)
	}
}

func TestStatusNamesASuspendedTenantUntilItIsReopened(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	x := r.Tenant(t)
	startRADIUS(t, x, "vpn-1", "")
	awaitStatus(t, r.Chassis[0], usersSignIn)

	rig.Check(t, r.Approved(t.Context())(r.Operator.Suspend(t.Context(), wire.Suspension{Tenant: x.Name})))
	awaitStatus(t, r.Chassis[0], `^strongroom: some or all users can't sign in\n.*1\. critical: the tenant \S+ is suspended`)
	rig.Check(t, r.ApproveCommand(t, "tenant", "reopen", x.Name))
	awaitStatus(t, r.Chassis[0], usersSignIn)
}

func TestStatusBlamesNoConnectorInARollingRestart(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	x := r.Tenant(t)
	radius := startRADIUS(t, x, "vpn-1", "")
	awaitStatus(t, r.Chassis[0], usersSignIn)
	awaitNextReport := func() {
		since := time.Now()
		rig.Eventually(t, func(ctx context.Context) error {
			seen, err := r.Operator.GetCluster(ctx)
			if err != nil {
				return err
			}
			if c := seen.Connectors[0]; c.State != wire.ConnectorReady {
				t.Fatalf("the connector is %+v", c)
			} else if c.HeardAt.Before(since) {
				return errors.New("no new report")
			}
			return nil
		})
	}

	for i, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
		awaitStatus(t, r.Chassis[(i+1)%len(r.Chassis)], usersSignIn+`(?s).*node `+c.ID()+`: it is down`)
		rig.Check(t, c.PowerOn(t.Context()))
		rig.Check(t, c.AwaitReady(t.Context()))
		awaitNextReport()
	}
	radius.Stop()
	startRADIUS(t, x, "vpn-1", "")
	awaitNextReport()
}

func TestSupportBundleHasEachNodeAndNoSecretOrName(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	user := r.Tenant(t).Person()
	user.Import()
	user.Enter(0, "000000")
	unwanted := rig.Issued("")
	unwanted["a user's name"], unwanted["a key"] = []byte(user.Account), []byte("PRIVATE KEY")
	for _, name := range firmwaresim.Operators {
		unwanted["operator "+name] = []byte(name)
	}
	pin, err := os.ReadFile(regexp.MustCompile(`pin_file = .(.*).`).FindStringSubmatch(rig.Shell(t, "", "cat "+r.Chassis[0].ConfigFile()))[1])
	rig.Check(t, err)
	unwanted["the PIN"] = bytes.TrimSpace(pin)

	dir := t.TempDir()
	rig.Check(t, r.ApproveCommand(t, "client", "admit", "--role", "monitor", "--name", "on-call", "--out", dir+"/key"))
	monitor := firmwaresim.Credentials{Dir: dir + "/key"}
	_, err = r.RunAs(t.Context(), monitor, "", "cluster", "support-bundle", dir+"/monitor.zip")
	rig.Check(t, err)
	askOnNode(t, r.Chassis[0], "cluster", "support-bundle", dir+"/root.zip")

	for _, path := range []string{dir + "/monitor.zip", dir + "/root.zip"} {
		all := readBundle(t, path)
		if found := unwanted.In([]byte(all)); found != nil {
			t.Errorf("%s has %q", path, found)
		}
		for _, c := range r.Chassis {
			if !regexp.MustCompile(`(?s)` + c.ID() + `/node.log\n[^\f]*serving.*status.json\n.*"verdict"`).MatchString(all) {
				t.Errorf("%s lacks the status, or the log of %s", path, c.ID())
			}
		}
	}
	broken := rig.Write(t, dir+"/broken.toml", "[module]\npin_flie = 'pin'\n")
	rig.Shell(t, dir, fmt.Sprint(rig.Binary(t), " cluster support-bundle typo.zip --config ", broken))
	if all := readBundle(t, dir+"/typo.zip"); !strings.Contains(all, "pin_flie") {
		t.Errorf("the bundle of a node with a typo has:\n%s", all)
	}
	if _, err := r.RunAs(t.Context(), monitor, "", "log", "entries"); err == nil {
		t.Error("a monitor reads the log")
	}
}

// readBundle returns each file's name and content, with form feeds between the files.
func readBundle(t *testing.T, path string) (all string) {
	archive, err := zip.OpenReader(path)
	rig.Check(t, err)
	defer archive.Close()

	for _, file := range archive.File {
		content, err := fs.ReadFile(archive, file.Name)
		rig.Check(t, err)
		all += file.Name + "\n" + string(content) + "\f"
	}
	return all
}

// Package need skips a test that lacks root, a program or a library, and says how to get it.
// "make test" lists the skipped tests, and .ci/run fails if there is one.
//
// The package isn't below a folder named internal, because the tests of every top-level folder import it.
package need

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Files that tests open by their path.
const (
	SoftHSM    = "/usr/lib/softhsm/libsofthsm2.so"
	NSS        = "/usr/lib/*/libsoftokn3.so"
	PostgreSQL = "/usr/lib/postgresql/[1-9][0-9]/bin/postgres"
	MailServer = "/usr/lib/python3/dist-packages/aiosmtpd"
	Django     = "/usr/lib/python3/dist-packages/django"
)

// debianPackages names the package of each program or file. Servers have their full path, because /usr/sbin isn't on
// an ordinary user's PATH.
var debianPackages = map[string]string{
	SoftHSM:                   "softhsm2",
	NSS:                       "libnss3",
	PostgreSQL:                "postgresql",
	MailServer:                "python3-aiosmtpd",
	Django:                    "python3-django",
	"/usr/sbin/dnsmasq":       "dnsmasq-base",
	"/usr/sbin/haproxy":       "haproxy",
	"ip":                      "iproute2",
	"strace":                  "strace",
	"/usr/sbin/nginx":         "nginx",
	"/usr/sbin/pgbouncer":     "pgbouncer",
	"/usr/sbin/slapadd":       "slapd",
	"/usr/sbin/slapd":         "slapd",
	"/usr/share/freeradius":   "freeradius-utils",
	"chromium-headless-shell": "chromium-headless-shell",
	"curl":                    "curl",
	"javac":                   "default-jdk-headless",
	"jq":                      "jq",
	"ldapsearch":              "ldap-utils",
	"node":                    "nodejs",
	"oathtool":                "oathtool",
	"openssl":                 "openssl",
	"pkcs11-tool":             "opensc",
	"python3":                 "python3",
	"radclient":               "freeradius-utils",
	"softhsm2-util":           "softhsm2",
	"ssh-agent":               "openssh-client",
	"ssh-keygen":              "openssh-client",
	"swtpm":                   "swtpm",
	"tpm2_changeauth":         "tpm2-tools",
	"tpm2_checkquote":         "tpm2-tools",
	"tpm2_clear":              "tpm2-tools",
	"tpm2_eventlog":           "tpm2-tools",
}

// Root skips the test unless root runs it.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: run the tests with sudo")
	}
}

// Installed skips the test unless all these programs and files are there. Each must be listed in debianPackages.
func Installed(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		debianPackage, isListed := debianPackages[name]
		if !isListed {
			t.Fatalf("the package of %s is unknown: add it to tests/need and to .ci/install-debian", name)
		}
		if !isInstalled(name) {
			t.Skipf("needs %s: run `sudo apt-get install %s`, or `make install-test`", name, debianPackage)
		}
	}
}

func isInstalled(name string) bool {
	if filepath.IsAbs(name) {
		files, _ := filepath.Glob(name)
		return len(files) > 0
	}

	_, err := exec.LookPath(name)
	return err == nil
}

// Chromium returns the browser's program. It skips the test if there is none, or if the browser's sandbox can't start,
// as in many containers. Only root runs Chromium without the sandbox.
func Chromium(t testing.TB) string {
	t.Helper()
	program := "chromium-headless-shell" // takes a third of the CPU time of the whole browser
	if !isInstalled(program) && isInstalled("chromium") {
		program = "chromium"
	} else {
		Installed(t, program)
	}

	if os.Geteuid() != 0 && exec.Command("unshare", "--map-root-user", "true").Run() != nil {
		t.Skip("needs user namespaces for Chromium's sandbox: allow them, or run `sudo make e2e`")
	}
	return program
}

var needsLine = regexp.MustCompile(`(?m)^# needs: (.+)$`)

// ForScript skips a script of testdata/script that lacks what it names in a line such as "# needs: root python3".
// Call it from testscript's Setup, with the script's own test.
func ForScript(t testing.TB) {
	t.Helper()
	script, err := os.ReadFile(filepath.Join("testdata", "script", path.Base(t.Name())+".txtar"))
	if err != nil {
		t.Fatal(err)
	}

	for _, line := range needsLine.FindAllStringSubmatch(string(script), -1) {
		for name := range strings.FieldsSeq(line[1]) {
			if name == "root" {
				Root(t)
			} else {
				Installed(t, name)
			}
		}
	}
}

// notFound matches what os/exec, bash and dash say about a missing program.
var notFound = regexp.MustCompile(`([\w/-]+)"?: (?:(?:command |executable file )?not found|[Nn]o such file)`)

// SkipIfNotFound is for helpers that run any command. It skips the test if the message of a failure says that a program
// of debianPackages wasn't found, and that program is indeed missing.
func SkipIfNotFound(t testing.TB, message string) {
	t.Helper()
	for _, found := range notFound.FindAllStringSubmatch(message, -1) {
		if _, isListed := debianPackages[found[1]]; isListed {
			Installed(t, found[1])
		}
	}
}

// SkipIfChildSkipped skips a test that has run tests in another process with -test.v, if one of those was skipped.
// Otherwise, nobody would see that skip.
func SkipIfChildSkipped(t testing.TB, output string) {
	t.Helper()
	if before, _, wasSkipped := strings.Cut(output, "--- SKIP: "); wasSkipped {
		t.Skip(FindReason(before))
	}
}

var logLine = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (.+)$`)

// FindReason returns why a test was skipped, from its verbose output. That is the message of this package, after which
// cleanups may have logged more, or else the last message.
func FindReason(output string) string {
	reason := "no reason was given"
	for _, line := range logLine.FindAllStringSubmatch(output, -1) {
		reason = line[1]
		if strings.HasPrefix(reason, "needs ") {
			break
		}
	}
	return reason
}

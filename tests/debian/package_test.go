//go:build debian

package debian

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

func TestLintianFindsNoError(t *testing.T) {
	t.Log(rig.Shell(t, packages(t), "lintian --fail-on error strongroom.deb"))
}

func TestThePackageHasOneVersionAndItsNotices(t *testing.T) {
	rig.Shell(t, packages(t), "dir="+t.TempDir()+`
		version=$(dpkg-deb -f strongroom.deb Version); dpkg-deb -x strongroom.deb $dir; cd $dir/usr
		bin/strongroom version --output json | grep -F "\"version\": \"$version\""
		bin/strongroom-module --version | grep -Fx "strongroom-module version $version"
		bin/strongroom-verify --version | grep -F "version $version "
		grep -F "\"name\": \"strongroom\", \"version\": \"$version\"" share/strongroom/sbom.cdx.json
		zcat share/doc/strongroom/licenses.gz >notices
		for module in $(go version -m bin/* | awk '$1 == "dep" { print $2 "@" $3 }'); do grep -Fx "==== $module" notices; done`)
}

// The second build has another folder, another umask, another time zone, and an empty cache.
func TestTwoBuildsHaveTheSameBytes(t *testing.T) {
	t.Log(rig.Shell(t, "../..", "dir="+t.TempDir()+`
		appliance/package/build $dir/first
		umask 077; mkdir $dir/copy; git ls-files -co --exclude-standard | tar -c -T - .git $(ls -d bin/include) | tar -x -m -C $dir/copy
		TZ=Asia/Tokyo GOCACHE=$dir/cache $dir/copy/appliance/package/build $dir/second
		diff -r $dir/first $dir/second`))
}

// traces lists what a package could leave behind.
const traces = `cat /etc/passwd /etc/group; cat /proc/[0-9]*/comm 2>/dev/null | grep strongroom || true
	find / /run -xdev \( -path /var/lib/dpkg -o -path '/var/*/apt' -o -path /var/log/journal -o -path /run/systemd -o -path /var/cache \) -prune -o -print | sort`

// buildEarlierPackage builds the package of a commit, and returns its path on the machines.
func buildEarlierPackage(t *testing.T, commit string) string {
	t.Helper()
	name := "/" + commit + ".deb"
	once(t, packages(t)+name, `source=$work/`+commit+`
		tests/checkout `+commit+` $source; ln -s "$PWD/bin" $source/bin
		$source/appliance/package/build $source/built; cp $source/built/*.deb $path`)
	return "/mnt" + name
}

func TestPackageOfTheLastReleaseUpgrades(t *testing.T) {
	_, commit := rig.LastRelease(t)
	earlier := buildEarlierPackage(t, commit)
	steps := codeblock.Commands(t, "block:lab")
	setUp, verify := steps[0], steps[1]

	onEachRelease(t, func(t *testing.T, r release) {
		m := r.boot(t, "lab")
		m.run("apt-get install -y --no-install-recommends " + earlier)
		m.run(setUp)
		m.run(verify)

		m.install("")
		m.await(upgraded)
		m.run(strings.Replace(verify, "--totp", "--totp --now '30 seconds'", 1))
	})
}

func TestPackageKeepsANodeBelowTheFloorRunning(t *testing.T) {
	earlier := buildEarlierPackage(t, rig.CommitBelowFloor)
	steps := codeblock.Commands(t, "block:lab")
	setUp, verify := steps[0], steps[1]
	const readPID = "systemctl show -P MainPID strongroom"

	onEachRelease(t, func(t *testing.T, r release) {
		m := r.boot(t, "lab")
		m.run("apt-get install -y --no-install-recommends " + earlier)
		m.run(setUp)
		oldProcess := m.run(readPID)

		said := m.run("apt-get install -y --no-install-recommends /mnt/strongroom.deb 2>&1")
		for _, want := range []string{"on all nodes first", "restart them together", "goes on with the old program"} {
			if !strings.Contains(said, want) {
				t.Errorf("the package doesn't say %q:\n%s", want, said)
			}
		}
		m.run("! systemctl reload strongroom")
		m.run(verify)
		if m.run(readPID) != oldProcess {
			t.Error("the node has restarted")
		}

		m.run("systemctl restart strongroom-module strongroom")
		m.await(upgraded)
		m.run(strings.Replace(verify, "--totp", "--totp --now '30 seconds'", 1))
	})
}

func TestFromTheInstallationToThePurge(t *testing.T) { onEachRelease(t, installUpgradeAndPurge) }

func installUpgradeAndPurge(t *testing.T, r release) {
	m := r.boot(t, "lab")
	before, began := m.run(traces), time.Now()
	m.install("")
	steps := codeblock.Commands(t, "block:lab")
	said, verify := m.run(steps[0]), steps[1]
	if !strings.Contains(said, verify) {
		t.Errorf("the lab doesn't print the manual's command %s", verify)
	}
	t.Logf("%s%s\nfrom the installation to the first accepted code: %v", said, m.run(strings.Replace(verify, "|", "| tee /dev/shm/code |", 1)),
		time.Since(began).Round(time.Second/10))
	t.Log(m.run(`for unit in strongroom strongroom-module strongroom-connect@{radius,portal}; do systemd-analyze security --threshold=19 $unit | tail -n 1; done`))
	m.fails("runuser -u strongroom cat /etc/strongroom/pin", "Permission denied")
	m.enrol(said, "dora")
	m.fails("runuser -u strongroom cat /etc/strongroom/portal.secret", "Permission denied")
	m.enrol(m.run("strongroom setup --lab; strongroom config check; strongroom connect portal check"), "dora2")

	m.fails("echo 'typo = 1' >>/etc/strongroom/strongroom.toml; systemctl reload strongroom", "failed")
	m.run("sed -i /^typo/d /etc/strongroom/strongroom.toml; systemctl reload strongroom")
	m.await("test $(systemctl show -P NRestarts strongroom) = 1; " + upgraded)
	m.run("apt-get install -y /mnt/next.deb")
	m.await(upgraded)
	m.await(`started() { systemctl show -P ExecMainStartTimestampMonotonic $1; }
		test $(started strongroom-connect@portal) -gt $(started strongroom)`)
	_, ask, _ := strings.Cut(verify, "|")
	m.fails(ask+" </dev/shm/code", "the outcome is wrong")
	m.run(strings.Replace(verify, "--totp", "--totp --now '30 seconds'", 1))

	// The other nodes go on using a folder that is mounted for the backups.
	m.run(`mount -t tmpfs shared /var/backups/strongroom; install -o strongroom /dev/null /var/backups/strongroom/own`)
	m.run(`uid=$(id -u strongroom); apt-get purge -y strongroom; test $(stat -c %u /var/backups/strongroom/own) = $uid
		umount /var/backups/strongroom; rmdir /var/backups/strongroom`)
	if d := cmp.Diff(before, m.run(traces)); d != "" {
		t.Errorf("-before the installation +after the purge:\n%s", d)
	}
}

// enrol follows the invitation that setup has printed, up to the backup codes. A new machine has no curl.
func (m *machine) enrol(said, account string) {
	m.t.Helper()
	link := regexp.MustCompile(`http://localhost:7310/invitation#account=` + account + `&token=\w+`).FindString(said)
	if link == "" {
		m.t.Fatalf("there is no invitation for %s in:\n%s", account, said)
	}
	m.run("link='" + url.QueryEscape(link) + `'
		declare -A cookies
		# ask keeps cookies and follows redirects, as a browser does.
		ask() {
			exec 3<>/dev/tcp/127.0.0.1/7310
			printf '%s HTTP/1.0\r\nHost: localhost:7310\r\nCookie: %s\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: %s\r\n\r\n%s' \
				"$1" "$(IFS=';'; echo "${cookies[*]}")" ${#2} "$2" >&3
			page=$(cat <&3)
			for cookie in $(grep -oP '^Set-Cookie: \K[^;]*' <<<"$page"); do cookies[${cookie%%=*}]=$cookie; done
			if next=$(grep -oP -m 1 '^Location: \K\S*' <<<"$page"); then ask "GET $next" ''; fi
		}
		field() { grep -oP -m 1 'name="'$1'" value="\K[^"]*' <<<"$page"; }
		ask 'GET /invitation' ''
		ask 'POST /invitation' "csrf=$(field csrf)&link=$link"
		code=$(grep -oP -m 1 'secret=\K[A-Z2-7]+' <<<"$page" | oathtool --totp -b -)
		ask 'POST /enrol' "csrf=$(field csrf)&flow=$(field flow)&code=$code"
		echo "$page"; grep -q 'Save your backup codes' <<<"$page"`)
}

// The tarball has the folder usr of the package.
func TestTheFilesWorkWithoutDpkg(t *testing.T) { onEachRelease(t, installTarball) }

func installTarball(t *testing.T, r release) {
	m := r.boot(t, "tarball")
	commands := codeblock.Text(t, "block:install-tarball")
	tarball := regexp.MustCompile(`strongroom_\S+\.tar\.gz`).FindString(commands)
	m.run("dpkg-deb --fsys-tarfile /mnt/strongroom.deb | gzip -1 >" + tarball + "\n" + commands + "strongroom setup --lab")
}

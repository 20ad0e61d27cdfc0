//go:build image

package image

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// The steps share one machine, and most of them fill the ten minutes after which a lost time server is a fault.
func TestRackCuresNeedNoShell(t *testing.T) {
	s := newSite(t)
	s.servePrivateBucket()
	s.buildImage(s.programs)
	m := newMachine(t, 1, s.dir+"/image/strongroom.raw")
	s.machine = m
	s.publishTPMCertificate()

	code := s.bootWithWrongClock()
	s.stopTime()
	s.nameTPMCertificate()
	s.createCluster([]string{code, s.startOtherNode("n2", 7400), s.startOtherNode("n3", 7500)}, m)
	s.syslog.await(`unlocking the keys of the cluster`) // they were locked to the certificate
	s.enrolKeyFob(serverAddress + ":7400")

	s.backUpThroughProxy()
	s.changeDiskLimit()
	m.typeLines("lox\bg")
	m.serial.await(`(?s)strongroom\S*\[\d+\]:.*(older messages)`)
	m.typeLines("q", "authority")
	m.serial.await(regexp.QuoteMeta(strings.TrimSpace(s.shell("sed -n 2p n2/data/authority.pem"))))
	m.typeLines("")

	m.serial.await(`no time server has answered since`)
	s.awaitStatus("no time server has answered since")
	s.startTime()
	s.pressPowerButton()
}

// publishTPMCertificate makes the machine's TPM like AMD's, whose certificate is only on the web.
func (s *site) publishTPMCertificate() {
	socket := s.machine.dir + "/factory"
	stop := start(s.t, exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+s.machine.dir+"/tpm",
		"--server", "type=unixio,path="+socket, "--flags", "not-need-init,startup-clear"))
	defer stop()
	await(s.t, func() error { _, err := os.Stat(socket); return err })

	for name, path := range map[string]string{"own": socket, "other": swtpm.New(s.t).Path} {
		_, certificate, err := swtpm.Chip{Manufacturer: "AMD", Certificate: swtpm.OnTheWeb}.Endorse(path)
		rig.Check(s.t, err)
		rig.Write(s.t, s.dir+"/web/"+name+".pem", string(certificate))
	}
}

// bootWithWrongClock names the time server late, which ends the first pairing code. It returns the next one.
func (s *site) bootWithWrongClock() string {
	m := s.machine
	m.drives = append(attachDisk("disk", "virtio-blk-pci,bootindex=0"),
		"-rtc", "base="+time.Now().AddDate(0, 0, -10).Format(time.DateOnly))
	m.powerOn(append(firstSettings(m), credential("strongroom.ntp", "127.0.0.1"))...)
	m.drives = nil

	expired := m.awaitCode()
	m.typeLines("time", serverAddress)
	for {
		if code := m.awaitCode(); code != expired {
			return code
		}
	}
}

func (s *site) nameTPMCertificate() {
	m := s.machine
	m.typeLines("tpm", updateURL+"/other.pem")
	m.serial.await(`the TPM's certificate is refused`)

	m.typeLines("tpm", updateURL+"/own.pem")
	m.awaitCode()
}

// Only the proxy knows the bucket's name.
const (
	privateBucket = "s3.corp.example:443"
	proxyLogin    = "strongroom:pa$$word-of-the-proxy"
)

// servePrivateBucket starts an S3 server with a certificate from the team's authority, and a proxy in front of it.
func (s *site) servePrivateBucket() {
	s.shell(`openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Authority -keyout ca.key -out keys/authorities.pem
		openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=S3 -keyout s3.key -out s3.crt \
			-CA keys/authorities.pem -CAkey ca.key -addext subjectAltName=DNS:s3.corp.example`)
	s.bucket = s3mem.New()
	rig.Check(s.t, s.bucket.CreateBucket(s.t.Context(), "backups"))
	s3 := gofakes3.New(s.bucket, gofakes3.WithV4Auth(map[string]string{"strongroom": bucketSecret}))

	server, proxy := s.listen("443"), s.listen("3128")
	go func() { _ = http.ServeTLS(server, s3.Server(), s.dir+"/s3.crt", s.dir+"/s3.key") }()
	go func() { _ = http.Serve(proxy, http.HandlerFunc(tunnelToBucket)) }()
}

// tunnelToBucket answers CONNECT (RFC 9110, 9.3.6).
func tunnelToBucket(w http.ResponseWriter, r *http.Request) {
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte(proxyLogin))
	if r.Method != http.MethodConnect || r.Host != privateBucket || r.Header.Get("Proxy-Authorization") != login {
		w.WriteHeader(http.StatusForbidden)
		return
	}

	server, err := net.Dial("tcp", serverAddress+":443")
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()

	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(client, server) }()
	_, _ = io.Copy(server, client)
}

func (s *site) backUpThroughProxy() {
	m := s.machine
	m.typeLines("proxy")
	m.serial.await(`\[hidden\]`)
	m.typeLines("http://"+proxyLogin+"@"+serverAddress+":3128", "")
	m.serial.await(`Commands:`)
	m.typeLines("backup", "s3://backups/main", "https://"+privateBucket, "eu-central-1", "strongroom:"+bucketSecret, "6")
	s.awaitBackup()
	s.expectCodeAccepted(m, leasedHost)

	m.typeLines("verify")
	if said := m.serial.await(`(?s)Reading the newest(.*)Press Enter`); !strings.Contains(said, "the backup is good") {
		s.t.Errorf("verify says: %s", said)
	}
	m.typeLines("")
	m.serial.expectNever("word-of-the-proxy")
	s.syslog.expectNever("word-of-the-proxy")
}

func (s *site) changeDiskLimit() {
	s.machine.typeLines("disk", "100000")
	s.machine.serial.await(`Attention log:`)

	s.machine.typeLines("disk", "64")
	s.expectCodeAccepted(s.machine, leasedHost)
}

func (s *site) awaitStatus(text string) {
	await(s.t, func() error {
		said := s.do("alice", "strongroom cluster status || test $? = 6")
		if !strings.Contains(strings.Join(strings.Fields(said), " "), text) {
			return fmt.Errorf("the status lacks %q:\n%s", text, said)
		}
		s.t.Log(said)
		return nil
	})
}

// pressPowerButton expects an orderly end, and a node that serves again.
func (s *site) pressPowerButton() {
	m := s.machine
	m.shutDownByButton()

	m.powerOn()
	s.expectCodeAccepted(m, leasedHost)
}

// The machine has no network card. The press interrupts its first boot, which the second one has to complete.
func TestPowerButtonWorksOnceTheConsoleAppears(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, s.dir+"/image/strongroom.raw")
	m.cards = []string{}

	for _, state := range []string{"opening the data partition", "waiting for an address"} {
		m.powerOn()
		m.serial.await("State " + state)
		m.shutDownByButton()
	}
}

//go:build e2e

package faults

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/process"
	"strongroom.internal/tests/rig"
)

// thief has a node's disk, its module and its PIN, and a server with a certificate that the stolen authority has just signed.
type thief struct {
	*process.Client
	t       *testing.T
	chassis *firmwaresim.Chassis
	victim  rig.Person
	account *account.State // the victim's, as the disk has it
	address string
}

// readRecord powers a node off, and reads a record of its state.
func readRecord(t *testing.T, c *firmwaresim.Chassis, key string) (record []byte) {
	t.Helper()
	change(t, c, "s/"+key, func(value []byte) []byte { record = value; return value })
	return record
}

func readSealedKeys(t *testing.T, c *firmwaresim.Chassis, version uint32) (keys []hsm.SealedKey) {
	t.Helper()
	for _, name := range machine.KeySetNames() {
		var key hsm.SealedKey
		rig.Check(t, machine.Decode(readRecord(t, c, fmt.Sprintf("k/%s/%d", name, version)), &key))
		keys = append(keys, key)
	}
	return keys
}

func readAccount(t *testing.T, c *firmwaresim.Chassis, p rig.Person) *account.State {
	t.Helper()
	state, err := account.DecodeState(readRecord(t, c, "a/"+p.Name+"\x00"+p.Account))
	rig.Check(t, err)
	return state
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	rig.Check(t, err)
	return string(text)
}

func steal(t *testing.T, c *firmwaresim.Chassis, victim rig.Person) *thief {
	t.Helper()
	x := &thief{t: t, chassis: c, victim: victim, account: readAccount(t, c, victim)}
	keys, socket := readSealedKeys(t, c, 1), c.Dir()+"/socket"
	rig.Check(t, c.SetUp(t.Context()))
	config := strings.Replace(readFile(t, c.ConfigFile()), "[module]\n", fmt.Sprintf("[module]\nsocket = %q\n", socket), 1)
	rig.Start(t, "strongroom", "module", "run", "--config", rig.Write(t, c.Dir()+"/thief.toml", config))
	dial := func(context.Context) (io.ReadWriteCloser, error) { return net.Dial("unix", socket) }
	rig.Eventually(t, func(ctx context.Context) (err error) {
		x.Client, err = process.Open(ctx, process.Config{Start: dial})
		return err
	})
	t.Cleanup(func() { _ = x.Close() })
	rig.Check(t, x.InstallClusterKeys(t.Context(), keys))
	x.startServer()
	return x
}

func (x *thief) loadSigner(name hsm.KeyName) crypto.Signer {
	signer, err := x.Signer(x.t.Context(), name)
	rig.Check(x.t, err)
	return signer
}

func (x *thief) startServer() {
	block, _ := pem.Decode([]byte(readFile(x.t, x.chassis.DataDir()+"/authority.pem")))
	root, err := x509.ParseCertificate(block.Bytes)
	rig.Check(x.t, err)
	key := x.loadSigner(hsm.KeyIdentity)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	leaf, err := x509.CreateCertificate(rand.Reader, template, root, key.Public(), x.loadSigner(hsm.KeyAuthority))
	rig.Check(x.t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{leaf}, PrivateKey: key}}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	x.t.Cleanup(server.Close)
	x.address = server.Listener.Addr().String()
}

// divert returns a client whose connections lead to the thief.
func (x *thief) divert(c firmwaresim.Credentials) *client.Client {
	config, err := c.TLS()
	rig.Check(x.t, err)
	diverted, err := client.New(client.Config{Nodes: []string{x.address}, TLS: config, Timeout: rig.Patience, AttemptTimeout: rig.Patience})
	rig.Check(x.t, err)
	x.t.Cleanup(diverted.Close)
	return diverted
}

// canComputeSentCode has a code pushed to the victim, who then types it. The thief knows all about it but the digits.
func (x *thief) canComputeSentCode(phone rig.Device) bool {
	p := x.victim
	signIn := p.Begin(0, rig.NewMac)
	allowed := p.Decide(0, signIn, phone.Allow(signIn))
	message := account.CodeMessage(p.Name, p.Account, rig.ListedID(signIn), account.DeviceChannel(phone.ID), allowed.CodeNumber)
	computed, err := x.TextSent(x.t.Context(), node.SentCode(message))
	rig.Check(x.t, err)
	sent := phone.Open(signIn, allowed)
	expectAccepted(x.t, "a pushed code", p.Enter(1, sent, signIn))
	return string(computed.Reveal()) == sent
}

// signBrowserToken makes the token that the victim's browser has after so many uses since the theft.
func (x *thief) signBrowserToken(uses uint32) wire.Secret {
	b := x.account.Browsers.List[0]
	digest := sha256.Sum256(account.BrowserTokenMessage(x.victim.Name, x.victim.Account, b.Digest, b.ID, b.N+uses))
	signature, err := x.loadSigner(hsm.KeyDeviceTrust).Sign(rand.Reader, digest[:], crypto.SHA256)
	rig.Check(x.t, err)
	token, err := node.IDEncoding.AppendDecode([]byte{1}, []byte(b.ID))
	rig.Check(x.t, err)
	return secret(base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(token, b.N+uses), signature...)))
}

// openSeed has the module unwrap a seed of the victim, to compare a code.
func (x *thief) openSeed(state *account.State, credential string) error {
	c := state.Candidates(credential, account.Time(time.Now().UnixMilli()))[0]
	sealed, err := node.SealedSeed(c.Credential)
	rig.Check(x.t, err)
	_, err = x.Match(x.t.Context(), &hsm.Attempt{Tenant: x.victim.Name, Account: x.victim.Account, Records: []hsm.RecordWindow{{
		Credential: credential, Version: c.Credential.SeedVersion, Seed: sealed, Params: c.Credential.Params, Steps: c.Steps,
	}}})
	return err
}

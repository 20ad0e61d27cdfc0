//go:build e2e

package browser

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// console runs `strongroom console` as an operator, and opens its link. The folder has the file policy.
func (r *lab) console(t *testing.T) (b tab, dir string) {
	t.Helper()
	log, err := r.Operator.GetLog(t.Context())
	rig.Check(t, err)
	dir = t.TempDir()
	link := rig.Start(t, "strongroom", "console", "--client-config", r.ClientConfig(t, r.Rack.Rack.Operator(), ""),
		"--policy", rig.Write(t, dir+"/policy", log.Policy)).Await(`(http://\S+)\n`)
	b = r.window(t)
	b.watch()
	b.do("opening the console", chromedp.Navigate(link))
	return b, dir
}

// enter goes to an element by Tab, and presses Enter.
func (b tab) enter(selector string) {
	b.t.Helper()
	b.focus(selector)
	b.key(kb.Enter)
}

func TestTheConsoleByKeyboard(t *testing.T) {
	walkConsole(t, func(b tab, page string) { b.shoot(page, light, dark) })
}

// retireConnectors suspends the portals of earlier tests, which the console would report as silent.
func (r *lab) retireConnectors(t *testing.T) {
	seen, err := r.Operator.GetCluster(t.Context())
	rig.Check(t, err)
	for _, c := range seen.Connectors {
		if c.Kind != "" {
			rig.Check(t, r.Approved(t.Context())(r.Operator.Suspend(t.Context(), wire.Suspension{Client: c.Client})))
		}
	}
}

// walkConsole goes through all pages without a pointer, and calls visit on each.
func walkConsole(t *testing.T, visit func(b tab, page string)) {
	r := power(t)
	r.retireConnectors(t)
	x := r.Tenant(t)
	alice := x.Person()
	b, dir := r.console(t)
	turn := func(page string) {
		b.exec(`document.querySelector("nav a").focus({focusVisible: true})`) // as Shift-Tab would
		b.enter(`nav a[href="#` + page + `"]`)
	}
	b.see("#verdict", "3 of 3 nodes are ready")
	entry := alice.Enter(0, rig.Oathtool(t, alice.Import(), "--totp")).Entry
	rig.Eventually(t, func(context.Context) error { // a node that is slow is left out of one sample
		if x.Nobody().Enter(1, "000000"); !strings.ContainsAny(b.text("#latency"), "123456789") {
			return fmt.Errorf("the console shows no time")
		}
		return nil
	})
	b.see("[aria-label=Outcomes]", "accepted")
	b.until("the period since the page opened", `/Last \d+ s/.test(document.querySelector("[aria-label=Outcomes]").textContent)`)
	b.see("[aria-label=Nodes]", "leader ready")
	visit(b, "overview")

	accept := x.Pushes.Refuse(func() { x.Person().Device() })
	turn("tenants")
	b.see("[aria-label=Tenants] .bad", "waiting")
	visit(b, "tenants")
	accept()

	turn("proposals")
	p, err := r.Operator.PutPolicy(t.Context(), x.Name, wire.Policy{AllowRecovery: true})
	rig.Check(t, err)
	b.see("pre", "id: "+p.ID)
	b.see(".note", "It needs 2 more approvals. These operators have not voted: alice, bob, carol.")
	visit(b, "proposals")

	turn("clients")
	b.see("[aria-label=Clients] tr", x.Name+"/frontend/web admitted in 7 days")
	visit(b, "clients")

	turn("log")
	b.see("[aria-label=Entries]", "propose-act")
	visit(b, "log")
	b.focus("[name=tenant]")
	b.key(x.Name + kb.Tab + alice.Account + kb.Tab + "verify" + kb.Enter)
	b.until("one entry", `document.querySelectorAll("tbody tr").length === 1`)
	_, err = chromedp.CallBrowser(b.ctx, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{
		Behavior:         browser.SetDownloadBehaviorBehaviorAllow,
		BrowserContextID: chromedp.FromContext(b.ctx).BrowserContextID,
		DownloadPath:     dir,
	})
	rig.Check(t, err)
	b.enter("#export button")
	rig.Eventually(t, func(context.Context) error { _, err := os.Stat(dir + "/strongroom-log.tar"); return err })
	rig.Shell(t, dir, rig.Binary(t)+" audit verify strongroom-log.tar --policy policy")

	b.exec(`document.querySelector("h1").focus()`)
	b.enter(fmt.Sprintf(`a[href="#entry?index=%d"]`, entry))
	b.see("#verdict .good", "Verified in this browser")
	b.see("#verdict", "outcome accepted")
	visit(b, "entry")
	proof := b.eval[string](`document.querySelector("#proof").value`)
	extra := strings.Fields(proof)[2]
	raw, err := base64.StdEncoding.DecodeString(extra)
	rig.Check(t, err)
	b.fill("#proof", strings.Replace(proof, extra, base64.StdEncoding.EncodeToString([]byte(strings.Replace(string(raw), "accepted", "wrong", 1))), 1))
	b.enter("#again button:not([type])")
	b.see("#verdict .bad", "NOT verified. The entry or its path was changed")
	visit(b, "tampered")

	turn("overview")
	b.see("#verdict.bad", "Act now. Users can sign in. 3 of 3")
	b.see("#troubles li:first-child.bad", "the cluster can't be restored") // a rack has no backup
	if r.Hardware() != firmwaresim.TPM {
		b.see("#troubles .warn", "nodes n1, n2, n3: the PIN is in clear")
	}
	b.see("#troubles .warn", "no node makes backups")
	late := client.Folder(t.TempDir())
	key, err := late.NewKey()
	rig.Check(t, err)
	rig.Check(t, late.Finish("web-2", must(client.Folder(x.Frontend.Dir).Authority())))
	refused := must(r.Client(firmwaresim.Credentials{Dir: string(late)}))
	defer refused.Close()
	admit := func(key []byte) {
		rig.Check(t, r.Approved(t.Context())(r.Operator.AdmitClient(t.Context(), wire.ClientRequest{PublicKey: key, Role: "frontend", Tenant: x.Name, Name: "web-2"})))
	}
	_, _ = refused.GetAccount(t.Context(), alice.Account)
	b.see("#troubles li:nth-child(2).warn", `calls itself "web-2" was rejected`) // it could be anybody
	admit(key)
	must(refused.GetAccount(t.Context(), alice.Account))
	admit(must(client.Folder(t.TempDir()).NewKey()))
	asking, stop := context.WithCancel(t.Context())
	go func() { // a refusal counts from a second after the new key on
		for tick := time.Tick(100 * time.Millisecond); asking.Err() == nil; <-tick {
			_, _ = refused.GetAccount(asking, alice.Account)
		}
	}()
	b.see("#verdict.bad", "Some users can't sign in")
	b.see("#troubles li:first-child.bad", "/web-2: it was rejected")
	stop()
	b.until("nothing to be green", `[...document.querySelectorAll(".good")].every((e) => getComputedStyle(e).color === getComputedStyle(document.body).color)`)
	visit(b, "refused")
	admit(key)
	b.see("#verdict", "Users can sign in. 3 of 3")
	r.KillLeader(t)
	b.see("#verdict", "Users can sign in. 2 of 3 nodes are ready")
	visit(b, "node-down")
}

// The browser and VerifyReceipt judge each entry of a small tree, with both kinds of keys. Then each line of the proofs is left
// out, and changed.
func TestTheBrowserJudgesProofsAsTheVerifierDoes(t *testing.T) {
	const size = 7
	var entries [][]byte
	var stored []tlog.Hash
	hashes := tlog.HashReaderFunc(func(indexes []int64) (found []tlog.Hash, _ error) {
		for _, i := range indexes {
			found = append(found, stored[i])
		}
		return found, nil
	})
	for i := range int64(size) {
		entries = append(entries, (&audit.Entry{Index: i}).AppendJSON(nil))
		stored = append(stored, must(tlog.StoredHashes(i, entries[i], hashes))...)
	}
	text := audit.CheckpointText("test/log/2026", size, must(tlog.TreeHash(size, hashes)))
	var nodes []audit.Signer
	var signatures []string
	for i, key := range []crypto.Signer{ed25519.NewKeyFromSeed(make([]byte, 32)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))} {
		nodes = append(nodes, audit.Signer{Node: fmt.Sprint("n", i), Key: key.Public()})
		s := must(audit.Sign(rand.Reader, text, audit.CosignerName("test", nodes[i].Node), 1, key))
		signatures = append(signatures, s.Log, s.Cosigner)
	}
	policy := must(audit.FormatPolicy("test", "2025", nodes, nil))
	var proofs []string
	for i := range int64(size) {
		proof := string(audit.FormatReceipt(i, entries[i], must(tlog.ProveRecord(size, i, hashes)), audit.Checkpoint(text, signatures...)))
		proofs = append(proofs, proof)
		for line := range strings.Lines(proof) {
			changed := []byte(line)
			changed[max(0, len(line)*7/8-1)] ^= 1
			proofs = append(proofs, strings.Replace(proof, line, "", 1), strings.Replace(proof, line, string(changed), 1))
		}
	}
	b, _ := power(t).console(t)
	verdicts := b.await[[]string](fmt.Sprintf(
		`import("./proof.js").then(({verify}) => Promise.all(%s.map((p) => verify(p, %q).then(() => "", String))))`,
		must(wire.Marshal(proofs)), policy))
	for i, proof := range proofs {
		if _, err := audit.VerifyReceipt(must(audit.ParsePolicy(policy)), []byte(proof)); (err == nil) != (verdicts[i] == "") || i == 0 && err != nil {
			t.Errorf("the verifier says %v, and the browser %q, of\n%s", err, verdicts[i], proof)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

//go:build interop

package interop

import (
	"bufio"
	"crypto/tls"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestATypeScriptClientSignsAPersonIn tests and packs the client, as publishing does. The example in its README has to compile
// with that package in strict mode, and to sign a person in through an agent.
func TestATypeScriptClientSignsAPersonIn(t *testing.T) {
	dir := t.TempDir()
	rig.Write(t, dir+"/front-end.mts", codeblock.Text(t, "block:typescript-sign-in"))
	t.Log(rig.Shell(t, "../../api/typescript", "dir="+dir+`
		npm ci --silent; npm test --silent; npm pack --silent --pack-destination $dir
		cd $dir; npm install --silent --prefix . ./*.tgz typescript@5 @types/node@20
		npx tsc --strict --noUncheckedIndexedAccess --target es2022 --module nodenext front-end.mts`))
	x := rig.Power(t).Tenant(t)
	alice := x.Person()
	phone := alice.Device()
	socket := rig.NewAgentSocket(t)
	x.StartAgent(socket, "renew = false")
	program := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "front-end.mjs"), alice.Account, string(socket))
	program.Dir = dir
	keyboard, err := program.StdinPipe()
	rig.Check(t, err)
	screen, err := program.StdoutPipe()
	rig.Check(t, err)
	program.Stderr = os.Stderr
	rig.Check(t, program.Start())
	lines := bufio.NewScanner(screen)
	says := func() string { lines.Scan(); return lines.Text() }

	prompt := says()
	signIn := alice.Read(0).SignIns
	if len(signIn) != 1 {
		t.Fatalf("the front-end says %q, and the account has %+v", prompt, signIn)
	}
	code := phone.Allowed(0, &signIn[0])
	_, err = io.WriteString(keyboard, code+"\n")
	rig.Check(t, err)
	if got := says(); got != "Welcome" {
		t.Errorf("after the code it says %q", got)
	}
	rig.Check(t, program.Wait())

	signInAgain := func(account, code string) string {
		return rig.Shell(t, dir, "echo "+code+" | node front-end.mjs "+account+" "+string(socket)+" | tail -n 1")
	}
	x.Named("bob").Import()
	rig.Shell(t, dir, "cp mark-"+alice.Account+" mark-lost")
	for account, want := range map[string]string{"bob": "Refused\n", "new": "Welcome\n", "lost": "Refused\n"} {
		if got := signInAgain(account, "12345"); got != want {
			t.Errorf("to %s with five digits, it says %q, want %q", account, got, want)
		}
	}

	// The key is renewed by the function; then when it is a day old; and then after a renewal whose answer was lost.
	rig.Write(t, dir+"/renew.mjs", `
		import assert from "node:assert/strict";
		import { copyFileSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
		import { setTimeout } from "node:timers/promises";
		import { connect, renewKey } from "strongroom-client";
		const [credentials, node, account] = process.argv.slice(2), options = { credentials, nodes: [node] };
		const file = credentials + "/key.pem", key = () => readFileSync(file, "utf8"), first = key();
		const works = async (c) => assert.equal((await c.GET("/v1/accounts/{account}", { params: { path: { account } } })).response.status, 200);
		assert.equal((await renewKey(options)).state, "working");
		const second = key();
		assert.notEqual(second, first);
		utimesSync(file, 0, 0);
		const client = connect({ ...options, renew: true });
		while (key() === second) await setTimeout(10);
		await works(client);
		copyFileSync(file, credentials + "/key.next.pem");
		writeFileSync(file, first);
		await works(connect({ ...options, renew: true }));
		assert.notEqual(key(), first);`)
	rig.Shell(t, dir, "timeout 60 node renew.mjs "+x.Frontend.Dir+" "+x.Rack.Chassis[0].APIAddr()+" "+alice.Account)
	if _, err := tls.LoadX509KeyPair(x.Frontend.Dir+"/cert.pem", x.Frontend.Dir+"/key.pem"); err != nil {
		t.Errorf("Go can't read the folder: %v", err)
	}
	t.Run("passkeys", func(t *testing.T) { typeScriptPasskeys(t, dir) })
	t.Run("receipts", func(t *testing.T) { typeScriptReceipts(t, dir) })
}

//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// typeScriptPasskeys runs the README's example with the package in dir, and then a front-end whose answers are falsified.
func typeScriptPasskeys(t *testing.T, dir string) {
	const rpID, origin = "example.com", "https://example.com"
	x := rig.Power(t).Tenant(t, func(p *wire.Policy) { p.PasskeyRPID, p.PasskeyOrigins, p.FoldNames = rpID, []string{origin}, true })
	passkeys := &client.Passkeys{Client: x.At(0)}
	enrol := func(p rig.Person, key *passkeytest.Key) (id string) {
		_, attempt, err := passkeys.Begin(t.Context(), p.Account, wire.NewSignIn{Purpose: wire.PurposeChange})
		rig.Check(t, err)
		created := &wire.NewPasskey{SignIn: attempt.SignIn, Response: key.Create(rpID, origin, attempt.Challenge).JSON()}
		return p.Add(0, wire.NewCredential{Name: "key", Passkey: created}).Issued.Credential
	}
	alice, key := x.Person(), passkeytest.New(passkeytest.ES256, "alice")
	enrol(alice, key)

	careful, ownKey := x.Named("keys-only"), passkeytest.New(passkeytest.ES256, "own")
	ids := []string{enrol(careful, ownKey), enrol(careful, passkeytest.New(passkeytest.ES256, "spare"))}
	change := &wire.PasskeyRequest{Change: &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn, Credentials: ids}}
	_, attempt, err := passkeys.Begin(t.Context(), careful.Account, wire.NewSignIn{Purpose: wire.PurposeChange, Passkey: change})
	rig.Check(t, err)
	careful.Verify(0, wire.Verification{SignIn: attempt.SignIn, Passkey: ownKey.Get(rpID, origin, attempt.Challenge).JSON()})
	careful.StepUp(attempt.SignIn).Protect(0, wire.ProtectionChange{KeysOnly: new(true)})

	welcomes := func(script string) { // it is the browser for each line that has options
		program := exec.CommandContext(rig.Deadline(t, rig.Patience), "node", rig.Write(t, dir+"/passkey.mjs", script), x.Name, strings.ToUpper(alice.Account),
			x.Frontend.Dir, rig.FreeAddress(t), x.Rack.Chassis[0].APIAddr(), x.Rack.Chassis[1].APIAddr())
		keyboard, err := program.StdinPipe()
		rig.Check(t, err)
		screen, err := program.StdoutPipe()
		rig.Check(t, err)
		program.Stderr = os.Stderr
		rig.Check(t, program.Start())
		var last string
		for lines := bufio.NewScanner(screen); lines.Scan(); last = lines.Text() {
			var options wire.PasskeyGet
			if wire.Unmarshal(lines.Bytes(), &options) == nil {
				challenge, _ := base64.RawURLEncoding.DecodeString(options.Challenge)
				fmt.Fprintln(keyboard, key.Get(rpID, origin, challenge).JSON())
			}
		}
		if err := program.Wait(); err != nil || last != "Welcome" {
			t.Errorf("the front-end says %q, %v", last, err)
		}
	}
	welcomes(codeblock.Text(t, "block:typescript-passkeys"))
	welcomes(`
		import assert from "node:assert/strict";
		import { createInterface } from "node:readline/promises";
		import { connect, Passkeys, UnprovenError } from "strongroom-client";
		const [tenant, account, credentials, ...nodes] = process.argv.slice(2), options = { nodes, credentials, tenant };
		const client = connect(options), passkeys = new Passkeys(client, options), browser = createInterface({ input: process.stdin, output: process.stdout });
		let lie;
		client.use({ onResponse: async ({ response }) => lie && response.headers.get("content-type").includes("json") ? Response.json(lie(await response.json())) : undefined });
		const signIn = async (answer, proof) => {
			lie = undefined;
			const { data, attempt } = await passkeys.begin(account);
			lie = answer;
			return (await passkeys.verify(attempt, proof ?? { passkey: await browser.question(JSON.stringify(data.passkey.get) + "\n") })).data;
		};
		const first = await signIn();
		assert.equal((await signIn((a) => ({ ...a, receipt: undefined, method: "otp" }))).method, "passkey"); // it asks for a late receipt
		await assert.rejects(signIn(() => first), UnprovenError);
		await assert.rejects(signIn((a) => ({ ...a, outcome: "accepted" }), { code: "000000" }), UnprovenError);
		await assert.rejects(signIn((a) => ({ ...a, permit: first.permit }), { code: "000000" }), UnprovenError);
		lie = undefined;
		assert.ok((await passkeys.begin("newcomer", { mark: "" })).data.permit);
		lie = (x) => ({ ...x, permit: first.permit });
		await assert.rejects(passkeys.begin(account), UnprovenError);
		await assert.rejects(passkeys.begin("keys-only", { mark: "" }), /only passkeys/);
		for (lie of [(x) => ({ ...x, passkey: undefined }), (x) => ({ ...x, passkey: { ...x.passkey, get: { challenge: "another" } } })]) {
			await assert.rejects(passkeys.begin(account), UnprovenError);
		}
		console.log("Welcome");
		process.exit();`)
}

// typeScriptReceipts wants the verdicts of package audit: for each place in trees of many shapes, with Ed25519 and P-256, and with a
// line missing, or a line or all signatures taken from another receipt.
func typeScriptReceipts(t *testing.T, dir string) {
	type example struct {
		Policy, Receipt string
		Good            bool
	}
	var examples []example
	var other [][]byte
	isSignature := func(line []byte) bool { return bytes.HasPrefix(line, []byte("— ")) }
	for size := range int64(9) {
		log, err := audittest.MakeLog(audittest.Config{Trees: []int64{size + 1}})
		rig.Check(t, err)
		majority, err := log.Policy(t.Context())
		rig.Check(t, err)
		for index := range size + 1 {
			receipt, err := log.Receipt(t.Context(), index)
			rig.Check(t, err)
			lines := slices.Collect(bytes.Lines(receipt))
			variants := [][]byte{receipt}
			for i := range lines {
				variants = append(variants, slices.Concat(slices.Concat(lines[:i], lines[i+1:])...))
				if i < len(other) && !isSignature(lines[i]) {
					variants = append(variants, slices.Concat(slices.Concat(lines[:i], other[i:i+1], lines[i+1:])...))
				}
			}
			if other != nil {
				own, foreign := slices.IndexFunc(lines, isSignature), slices.IndexFunc(other, isSignature)
				variants = append(variants, slices.Concat(slices.Concat(lines[:own], other[foreign:])...))
			}
			other = lines
			for _, text := range []string{string(majority), strings.Replace(string(majority), "group nodes 2", "group nodes all", 1)} {
				policy, err := audit.ParsePolicy([]byte(text))
				rig.Check(t, err)
				for _, v := range variants {
					_, err := audit.VerifyReceipt(policy, v)
					examples = append(examples, example{text, string(v), err == nil})
				}
			}
		}
	}
	text, err := json.Marshal(examples)
	rig.Check(t, err)
	rig.Write(t, dir+"/receipts.json", string(text))
	rig.Write(t, dir+"/receipts.mjs", `
		import assert from "node:assert/strict";
		import { readFileSync } from "node:fs";
		import { verifyReceipt } from "strongroom-client";
		const counts = { true: 0, false: 0 };
		for (const { Policy, Receipt, Good } of JSON.parse(readFileSync("receipts.json"))) {
			(Good ? assert.doesNotThrow : assert.throws)(() => verifyReceipt(Policy, Receipt), Error, Policy + Receipt);
			counts[Good]++;
		}
		assert.ok(counts.true > 90 && counts.false > 90);
		console.log(counts);`)
	t.Log(rig.Shell(t, dir, "node receipts.mjs"))
}

//go:build interop

package interop

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// generatedFrontEnd verifies a code at each address, with a client that validates the answers.
const generatedFrontEnd = `import { verify } from "./generated/index.js";
const [auth, account, code, ...addresses] = process.argv.slice(2);
for (const baseUrl of addresses) {
  const call = verify({ baseUrl, auth, path: { account }, body: { code }, headers: { "Idempotency-Key": "one" }, throwOnError: true });
  console.log(await call.then(({ data }) => data.outcome, (error) => error.name ?? error));
}`

func TestGeneratedClientReadsAnswersOfALaterRelease(t *testing.T) {
	dir := t.TempDir()
	rig.Write(t, dir+"/front-end.mts", generatedFrontEnd)
	rig.Write(t, dir+"/package.json", `{"type": "module"}`)
	rig.Write(t, dir+"/openapi-ts.config.mjs", `export default {
		input: "./openapi-front-end.json", output: "generated", plugins: ["zod", { name: "@hey-api/sdk", validator: { response: "zod" } }] };`)
	t.Log(rig.Shell(t, "../../api", "cp openapi-front-end.json "+dir+"; cd "+dir+`
		npm install --silent @hey-api/openapi-ts@0.87 zod@4 typescript@5 tsx@4; npx openapi-ts --silent`))
	later := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		answer := `{"outcome": "postponed", "method": "iris", "new_field": {"a": 1}}`
		if strings.HasPrefix(r.URL.Path, "/broken") { // shows that the client validates
			answer = `{"outcome": 7}`
		}
		_, _ = io.WriteString(w, answer)
	}))
	defer later.Close()
	x := rig.Power(t).Tenant(t)
	agent, code := x.Connect("agent", "token_file = 'secret'"), rig.TOTP(t, x.Named("ann").Import(), time.Now())
	got := rig.Shell(t, dir, fmt.Sprintf("npx tsx front-end.mts %s ann %s http://%s %s %[4]s/broken", rig.Secret, code, agent, later.URL))
	if t.Log(got); got != "accepted\npostponed\nZodError\n" {
		t.Error("want the agent's answer, the unknown outcome, and an error")
	}
}

// manifestChecker prints a program with the manifest's objects. tsc finds their unknown fields, and validate applies the JSON schemas.
const manifestChecker = `import { readFileSync } from "node:fs";
import { parseAllDocuments } from "yaml";
for (const document of parseAllDocuments(readFileSync(0, "utf8"))) {
  const { apiVersion, kind, ...fields } = document.toJS();
  console.log("import { %s } from 'kubernetes-models/%s/%s';", kind, apiVersion, kind);
  console.log("new %s(%j).validate(); console.log('valid: %s');", kind, fields, kind);
}`

func TestKubernetesManifestFitsTheSchemas(t *testing.T) {
	dir := t.TempDir()
	rig.Write(t, dir+"/checker.mjs", manifestChecker)
	rig.Write(t, dir+"/kubernetes.yaml", rig.Page(t, "kubernetes.yaml"))
	t.Log(rig.Shell(t, dir, `npm install --silent --prefix . kubernetes-models@4.5.1 yaml@2 typescript@5
		validate() { node checker.mjs >objects.cts && npx tsc --strict --skipLibCheck --module nodenext objects.cts && node objects.cjs; }
		validate <kubernetes.yaml
		if sed s/fsGroup/fsGrup/ kubernetes.yaml | validate >/dev/null; then echo "a misspelt field passes"; exit 1; fi`))
}

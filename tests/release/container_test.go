//go:build release

package release

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// asInKubernetes changes the settings that umoci has made from the image, as kubernetes.yaml does. The container stays in the test's
// network, where the node is.
const asInKubernetes = `.root.readonly = true | .process.terminal = false | .process.noNewPrivileges = true | .process.capabilities = {}
	| .process.args = ["strongroom", "connect", "agent", "--config", "/mnt/config/agent.toml"]
	| del(.linux.resources, .process.rlimits) | .linux.namespaces |= map(select(.type != "network"))
	| .mounts += [
		{destination: "/mnt/config", source: "config", options: ["bind", "ro"]},
		{destination: "/mnt/key", source: "key", options: ["bind", "ro"]},
		{destination: "/run/strongroom-agent", source: $sockets, options: ["bind"]},
		{destination: "/tmp", source: "tmpfs", type: "tmpfs"}]`

func testContainer(t *testing.T, r *rig.Rack) {
	dir, s, socket := t.TempDir(), newSignIn(t, r), rig.NewAgentSocket(t)
	rig.Shell(t, dir, fmt.Sprintf(`skopeo copy --quiet oci-archive:%q oci:layout:image; umoci unpack --image layout:image bundle
		cd bundle; jq --arg sockets "$(dirname %q)" '%s' config.json >new; mv new config.json
		mkdir -m 755 config; cp -r %q key; chmod 755 key; chown root:7300 key/*; chmod 440 key/*`,
		findFile(t, "*_amd64.oci.tar"), socket, asInKubernetes, s.key.Dir))
	rig.Write(t, dir+"/bundle/config/agent.toml", nodesLine(r)+"credentials = \"/mnt/key\"\nrenew = false\nsocket = \"/run/strongroom-agent/agent.sock\"\n")
	rig.Write(t, dir+"/bundle/config/renewer.toml", nodesLine(r)+`credentials = "/tmp/key"`)
	rig.Shell(t, dir, "chmod 644 bundle/config/*")

	name := fmt.Sprint("strongroom-test-", time.Now().UnixNano())
	agent := rig.Start(t, "runc", "--root", dir+"/state", "run", "--bundle", dir+"/bundle", name)
	agent.Await("listening")
	expectation{says: "Uid:\t7300\t7300"}.check(t, dir, "cat /proc/$(runc --root state state "+name+" | jq .pid)/status")
	rig.Eventually(t, func(context.Context) error {
		answer, err := socket.Verify(rig.Attempt{Account: "ann", Code: rig.TOTP(t, s.seed, time.Now())})
		if err == nil && answer.Outcome != wire.Accepted {
			t.Fatalf("the outcome is %s", answer.Outcome)
		}
		return err
	})

	// The renewer's script runs up to its last line, which needs Kubernetes.
	_, script, _ := strings.Cut(rig.Page(t, "kubernetes.yaml"), "- |\n")
	script, _, _ = strings.Cut(script, "kubectl replace")
	expectation{says: `"key.next.pem":`}.check(t, dir, fmt.Sprintf("runc --root state exec %s sh -ec '%s cat /tmp/secret.json'", name, script))
	rig.Shell(t, dir, "openssl x509 -noout -in bundle/rootfs/etc/ssl/certs/ca-certificates.crt")
	if exit := agent.Stop(); exit != 0 {
		t.Errorf("the container ended with %d", exit)
	}
}

// asInDevRecipe gives the image's entry point the arguments in $recipe. The container stays in the test's network,
// because runc maps no ports.
const asInDevRecipe = `.root.readonly = true | .process.terminal = false | .process.capabilities = {}
	| .process.args = .process.args[:1] + ($recipe | split(" "))
	| del(.linux.resources, .process.rlimits) | .linux.namespaces |= map(select(.type != "network"))
	| .mounts += [{destination: "/tmp", source: "tmpfs", type: "tmpfs"}]`

func testDevInContainer(t *testing.T) {
	dir := t.TempDir()
	_, recipe, _ := strings.Cut(codeblock.Text(t, "block:dev-container"), "localhost/strongroom:VERSION ")
	recipe, _, _ = strings.Cut(recipe, "\n")
	rig.Shell(t, dir, fmt.Sprintf(`skopeo copy --quiet oci-archive:%q oci:layout:image
		umoci unpack --image layout:image bundle
		cd bundle; jq --arg recipe %q '%s' config.json >new; mv new config.json`,
		findFile(t, "*_amd64.oci.tar"), recipe, asInDevRecipe))

	name := fmt.Sprint("strongroom-test-", time.Now().UnixNano())
	server := rig.Start(t, "runc", "--root", dir+"/state", "run", "--bundle", dir+"/bundle", name)
	expectation{says: `"permit":`}.check(t, dir, server.Await(`(  ask\(\) .*\n.*\n.*)\n`))
	expectation{says: "ready"}.check(t, dir,
		"curl -fsS -H 'Host: strongroom:7303' -H 'Authorization: Bearer test' http://127.0.0.1:7303/readyz")

	if exit := server.Stop(); exit != 0 {
		t.Errorf("the container ended with %d", exit)
	}
}

func TestImagesLoadInBothFormats(t *testing.T) {
	for _, arch := range []string{"amd64", "arm64"} {
		for _, format := range []string{"oci-archive", "docker-archive"} {
			expectation{says: arch + " 7300:7300"}.check(t, "/",
				fmt.Sprintf("skopeo inspect --config --format '{{.Architecture}} {{.Config.User}}' %s:%q", format, findFile(t, "*_"+arch+".oci.tar")))
		}
	}
}

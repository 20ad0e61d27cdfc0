//go:build e2e

package provision_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestCreationListsWhatTheStrictStatusWants(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	x.pairServers()
	creation := x.startCreation()
	x.finish(creation, x.bob)
	_, list, _ := strings.Cut(creation.said(), "still wants this, in this order:")
	t.Log(list)

	status := x.alice.run("", "cluster", "status", "--strict")
	status.fails("the strict check has failed")
	for _, problem := range []string{"fewer than three nodes", "the PIN is in clear", "no second safe", "no backup"} {
		if !strings.Contains(list, problem) || !strings.Contains(status.said(), problem) {
			t.Errorf("the list and the status must both say %q. The status:\n%s", problem, status.said())
		}
	}
	ending := regexp.MustCompile(`backup verify --safe.*\n.*needs the safe.*away afterwards\n$`)
	if !ending.MatchString(list) {
		t.Error("the list doesn't end with the drill and the safe")
	}
}

func TestClientCodeFollowsARotation(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	x.pairServers()
	x.createCluster()
	server := &person{t: t, home: newHome(t, "app")}
	getCode := func() string {
		return regexp.MustCompile(`srclient1-\w+`).FindString(x.alice.run("", "client", "code").succeeds())
	}
	readLog := func(name string) *process {
		return server.run("", "log", "get", "--client-config", name+"/client.toml")
	}
	connect := func(name, code string) {
		said := server.run(code, "client", "key", name).succeeds()
		readLog(name).fails("client admit") // the code admits nobody

		key := regexp.MustCompile(`(?s)-----BEGIN.*END PUBLIC KEY-----\n`).FindString(said)
		file := rig.Write(t, x.alice.home+"/"+name+".pub", key)
		x.approve(x.bob, "client", "admit", "--role", "auditor", "--name", name, "--public-key", file)
		readLog(name).succeeds()
	}
	firstCode := getCode()
	connect("before", firstCode)

	x.approve(x.bob, "key", "rotate", "--all", "--safe", "safe")
	x.holdCeremony()
	connect("during", getCode())
	x.bob.run("", "key", "list").succeeds()
	x.approve(x.bob, "key", "retire", "authority", "--cut-off")
	x.holdCeremony()
	rig.Eventually(t, func(context.Context) error {
		if p := readLog("before"); p.exitCode() == 0 {
			return fmt.Errorf("the node still has its old certificate:\n%s", p.said())
		}
		return nil
	})

	readLog("during").succeeds()
	server.run("", "client", "key", "late", firstCode).fails("It was rotated since the code was made")
	server.run("", "client", "key", "before", getCode()).succeeds()
	readLog("before").succeeds()
}

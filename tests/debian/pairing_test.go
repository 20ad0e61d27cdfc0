//go:build debian

package debian

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// The most that creating a cluster of three nodes with TPMs may ask of people.
const (
	maxCommands  = 12
	maxQuestions = 12

	// A safe in software has a state key. Its holder says that nobody else is looking, and types it back.
	stateKeyQuestions = 2
)

// safeKind is the answer to "Kind of safe", or tokenSafe.
type safeKind string

const (
	tpmSafe      safeKind = "tpm"
	softwareSafe safeKind = "software"
	tokenSafe    safeKind = "token" // the servers have tokens too
)

// company has servers and operators, each on a machine of their own. Only a network connects them.
type company struct {
	t       *testing.T
	release release
	safe    safeKind

	alice, bob, carol *person   // alice has the safe
	servers           []*person // root on each
	hub               *machine
	machines          int               // ever connected
	codes             map[string]string // by the word that stands for each in the manual
}

func TestAClusterWithASafeInATPMIsCreatedAndRestored(t *testing.T) {
	onEachRelease(t, func(t *testing.T, r release) { followTheManual(t, r, tpmSafe) })
}

func TestAClusterWithASafeInSoftwareIsCreatedAndRestored(t *testing.T) {
	onEachRelease(t, func(t *testing.T, r release) { followTheManual(t, r, softwareSafe) })
}

func TestAClusterOfTokensIsCreatedAndRestored(t *testing.T) {
	onEachRelease(t, func(t *testing.T, r release) { followTheManual(t, r, tokenSafe) })
}

func followTheManual(t *testing.T, r release, safe safeKind) {
	c := &company{t: t, release: r, safe: safe, codes: map[string]string{}}
	c.alice, c.bob, c.carol = c.addOperator("alice"), c.addOperator("bob"), c.addOperator("carol")
	c.prepareSafe()
	c.createCluster()
	c.checkEffort()
	c.awaitThreeVoters(c.carol)

	c.admitFrontEnd()
	c.importKeyFobs()
	c.expectOutcome(dora, 0, "accepted")
	c.replaceNode()
	c.expectOutcome(erik, 0, "accepted")

	for _, line := range codeblock.Commands(t, "block:backup-make")[:2] { // the third runs on a node
		c.alice.do(line)
	}
	c.expectOutcome(erik, 1, "accepted") // which the backup doesn't know
	for _, lost := range append(c.servers, c.bob) {
		lost.destroy()
	}
	c.restoreCluster()
	c.awaitThreeVoters(c.carol)
	c.writeFrontEndConfig()
	const presses = 50
	c.expectOutcome(erik, 1, "wrong") // and that locks his account for a minute
	c.expectOutcome(dora, 1+presses, "accepted")
}

// addMachine boots a machine that has the package as a file, and plugs it in.
func (c *company) addMachine(name string) *machine {
	m := c.release.boot(c.t, name)
	if c.machines++; c.hub == nil {
		c.hub = m
		connect(c.t, []*machine{m})
	} else {
		plugIn(c.hub, m, c.machines)
	}
	return m
}

// installCommand returns the manual's command, and puts the package where that expects it.
func (c *company) installCommand(m *machine) string {
	line := codeblock.Commands(c.t, "block:cluster-pair")[0]
	m.run("cp /mnt/strongroom.deb " + line[strings.LastIndexByte(line, ' '):])
	return line
}

func (c *company) addOperator(name string) *person {
	m := c.addMachine(name + "-laptop")
	m.run(c.installCommand(m) + " -y; useradd --create-home --shell /bin/bash " + name)
	return &person{machine: m, user: name, answers: map[string]string{
		"New passphrase of your key": name + "'s passphrase", unlockPrompt: name + "'s passphrase", "Do you sign this text?": "yes",
	}}
}

// tokenAnswers are for softhsm2-util, and for the commands that then find its token.
var tokenAnswers = map[string]string{
	"Please enter SO PIN": "officer-pin", "Please reenter SO PIN": "officer-pin", "PIN of the safe's security officer": "officer-pin",
	"Please enter user PIN": "user-pin", "Please reenter user PIN": "user-pin", "User PIN of ": "user-pin", "Module of ": "1",
}

const initToken = "softhsm2-util --init-token --free --label "

// prepareSafe does what install.md and hsm.md say in their text.
func (c *company) prepareSafe() {
	if c.safe == tokenSafe {
		maps.Copy(c.alice.answers, tokenAnswers)
		c.alice.run("usermod -aG softhsm alice")
		c.alice.do(initToken + "safe")
		return
	}
	c.alice.addTPM()
	if c.safe == tpmSafe {
		c.alice.run("usermod -aG tss alice")
	}
	maps.Copy(c.alice.answers, map[string]string{
		"Kind of safe": string(c.safe), "New passphrase of the safe": "the safe's passphrase",
		"Passphrase of the safe": "the safe's passphrase",
	})
}

// pairServer installs the package on a new server, runs a command that prints a pairing code, and leaves it running.
func (c *company) pairServer(name, command, word string) (*person, *rig.Terminal) {
	root := &person{machine: c.addMachine(name), user: "root", answers: map[string]string{aptPrompt: "y"}}
	if c.safe != tokenSafe {
		root.addTPM()
	}
	root.do(c.installCommand(root.machine))
	if c.safe == tokenSafe {
		maps.Copy(root.answers, tokenAnswers)
		root.do(initToken + "node")
	}
	waiting := root.start(command)
	c.codes[word] = waiting.AwaitCode("srnode1")
	return root, waiting
}

func (c *company) pairThreeServers(command string) (waiting []*rig.Terminal) {
	c.servers = nil
	for _, number := range []string{"1", "2", "3"} {
		root, terminal := c.pairServer("server"+number, command, "NODE"+number)
		c.servers, waiting = append(c.servers, root), append(waiting, terminal)
	}
	return waiting
}

// awaitAll expects that the commands succeed, and logs what they have shown.
func (c *company) awaitAll(terminals ...*rig.Terminal) {
	c.t.Helper()
	for _, terminal := range terminals {
		rig.Check(c.t, terminal.Wait())
		c.t.Log("\n" + terminal.Shown())
	}
}

// readSteps returns the commands of named blocks, which have to have as many as the test runs.
func (c *company) readSteps(count int, blocks ...string) []string {
	c.t.Helper()
	steps := codeblock.Commands(c.t, blocks...)
	if len(steps) != count {
		c.t.Fatalf("%s have %d commands, and the test knows %d: %q", blocks, len(steps), count, steps)
	}
	return steps
}

func (c *company) createCluster() {
	steps := c.readSteps(5,
		"block:cluster-pair", "block:cluster-operator-key", "block:cluster-create", "block:cluster-connect")
	pair, makeKey, create, connect := steps[1], steps[2], steps[3], steps[4]
	waiting := c.pairThreeServers(pair)
	for _, operator := range []*person{c.alice, c.bob, c.carol} {
		terminal := operator.start(strings.ReplaceAll(makeKey, "bob", operator.user))
		c.codes[strings.ToUpper(operator.user)] = terminal.AwaitCode("sroperator1")
		rig.Check(c.t, terminal.Wait())
	}
	c.expectRefusalOnNode(makeKey, paste(create, c.codes))
	creating := c.alice.start(paste(create, c.codes))
	c.codes["CLUSTER"] = creating.AwaitCode("srcluster1")
	if c.safe == softwareSafe {
		c.alice.answers["State key of the safe"] = c.find(`(?m)^ +((?:[A-Z2-7]{5}-)+[A-Z2-7]+)$`, creating.Shown())
	}
	c.awaitAll(append(waiting, creating, c.bob.start(paste(connect, c.codes)))...)
	c.carol.do(paste(connect, c.codes))
}

// expectRefusalOnNode has somebody try to create the cluster on a server. The codes must still work afterwards.
func (c *company) expectRefusalOnNode(makeKey, create string) {
	onNode := &person{machine: c.servers[0].machine, user: "root", answers: c.alice.answers}
	onNode.do(makeKey)
	if err := onNode.start(create).Wait(); err == nil || !strings.Contains(err.Error(), "this machine is the node at") {
		c.t.Fatalf("cluster create on a node: %v", err)
	}
	onNode.run("test ! -e /root/safe")
}

// find returns the group of a pattern.
func (c *company) find(pattern, shown string) string {
	c.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(shown)
	if found == nil {
		c.t.Fatalf("there is no %q in:\n%s", pattern, shown)
	}
	return found[1]
}

// checkEffort counts what people have typed so far. It leaves out the repetition of a new passphrase. The limit holds for all of
// Strongroom's questions, and also with apt's in the place of those that ask for a key's passphrase again.
func (c *company) checkEffort() {
	var commands, questions, unlocks, ofApt int
	for _, p := range append(c.servers, c.alice, c.bob, c.carol) {
		commands += len(p.terminals)
		for _, terminal := range p.terminals {
			for _, prompt := range terminal.Questions() {
				switch c.t.Logf("%s was asked: %s", p.user, prompt); {
				case strings.HasPrefix(prompt, repeatPrompt):
				case strings.HasPrefix(prompt, aptPrompt):
					ofApt++
				case strings.HasPrefix(prompt, unlockPrompt):
					unlocks++
				default:
					questions++
				}
			}
		}
	}
	c.t.Logf("%d commands; Strongroom asked %d questions, of which %d unlock an operator's key; apt asked %d",
		commands, questions+unlocks, unlocks, ofApt)

	allowed := maxQuestions
	if c.safe == softwareSafe {
		allowed += stateKeyQuestions
	}
	if c.safe != tokenSafe && (commands > maxCommands || questions+max(unlocks, ofApt) > allowed) {
		c.t.Errorf("creating a cluster may take %d commands and %d questions", maxCommands, allowed)
	}
}

var voterRole = regexp.MustCompile(`"role": "(leader|voter)"`)

func (c *company) awaitThreeVoters(operator *person) {
	c.t.Helper()
	rig.Eventually(c.t, func(context.Context) error {
		terminal := operator.start("strongroom cluster status --output json || test $? = 6")
		err := terminal.Wait()
		if shown := terminal.Shown(); err == nil && len(voterRole.FindAllString(shown, -1)) != 3 {
			err = fmt.Errorf("the cluster hasn't three voters:\n%s", shown)
		}
		return err
	})
}

// doApproved has alice run a command, and bob approve what it proposes.
func (c *company) doApproved(line string) {
	c.t.Helper()
	if next := regexp.MustCompile("Others run `(strongroom proposal approve \\w+)`").FindStringSubmatch(c.alice.do(line)); next != nil {
		c.bob.do(next[1])
	}
}

// admitFrontEnd makes one on alice's machine, and has it verify a first code.
func (c *company) admitFrontEnd() {
	c.writeFrontEndConfig()
	for _, line := range c.readSteps(2, "block:client-admit") {
		c.doApproved(line)
	}
	enrol := codeblock.Commands(c.t,
		"block:authenticator-allow", "block:authenticator-add", "block:authenticator-verify")
	for _, line := range enrol {
		c.doApproved(line) // `account verify` fails unless the code is accepted
	}
}

// writeFrontEndConfig connects the front-end with a new client code. After a restore, it keeps its key.
func (c *company) writeFrontEndConfig() {
	steps := c.readSteps(2, "block:client-code", "block:client-key")
	terminal := c.alice.start(steps[0])
	c.codes["CODE"] = terminal.AwaitCode("srclient1")
	rig.Check(c.t, terminal.Wait())
	c.alice.do(paste(steps[1], c.codes))
}

// keyFob is an HOTP token. A TOTP code would have to wait for minutes after a restore.
type keyFob struct{ owner, seed string }

var (
	dora = keyFob{owner: "dora", seed: "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"}
	erik = keyFob{owner: "erik", seed: "MFRGGZDFMZTWQ2LKNNWG23TPOBYXE43U"}
)

func (c *company) importKeyFobs() {
	c.doApproved("strongroom policy set acme allow_import=true")
	for _, fob := range []keyFob{dora, erik} {
		c.alice.do(fmt.Sprintf("echo 'otpauth://hotp/%s?counter=0&secret=%s' >fob.txt", fob.owner, fob.seed))
		c.alice.do("strongroom account create " + fob.owner + " --client-config web-1.toml")
		c.alice.do("strongroom account import fob.txt --account " + fob.owner + " --client-config web-1.toml")
	}
}

// expectOutcome verifies a code of a key fob.
func (c *company) expectOutcome(fob keyFob, counter int, want string) {
	c.t.Helper()
	terminal := c.alice.start(fmt.Sprintf("oathtool -b -c %d %s | strongroom account verify %s --client-config web-1.toml --output json",
		counter, fob.seed, fob.owner))
	err := terminal.Wait()
	if got := c.find(`"outcome": "(\w+)"`, terminal.Shown()); got != want || (err == nil) != (want == "accepted") {
		c.t.Fatalf("the code of %s with the counter %d is %s, want %s: %v", fob.owner, counter, got, want, err)
	}
}

func (c *company) replaceNode() {
	steps := c.readSteps(4, "block:replace-node-remove", "block:add-node-pair", "block:add-node-admit")
	remove, pair, admit, ceremony := steps[0], steps[1], steps[2], steps[3]
	c.servers[2].destroy()
	c.doApproved(paste(remove, map[string]string{"n3": c.find(`\b(server3-\w{4})\b`, c.alice.do("strongroom cluster status || test $? = 6"))}))
	var waiting *rig.Terminal
	c.servers[2], waiting = c.pairServer("server3", pair, "NODE4")
	c.doApproved(paste(admit, c.codes))
	c.awaitAll(c.alice.start(ceremony), waiting)
	c.awaitThreeVoters(c.alice)
}

func (c *company) restoreCluster() {
	steps := c.readSteps(3, "block:restore-cluster")
	pair, restore, connect := steps[0], steps[1], steps[2]
	waiting := c.pairThreeServers(pair)
	restore = strings.Replace(restore, " --checkpoint checkpoint", "", 1) // as the page says for a company without auditors
	restoring := c.alice.start(paste(restore, c.codes))
	c.codes["CLUSTER"] = restoring.AwaitCode("srcluster1")
	c.awaitAll(append(waiting, restoring, c.carol.start(paste(connect, c.codes)))...)
}

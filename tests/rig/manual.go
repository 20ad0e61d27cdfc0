package rig

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
)

// Desk is where an operator works through the manual: a folder with the files that its commands name, and a terminal.
type Desk struct {
	// Nodes are the machines behind the names in the manual, such as n1.
	Nodes map[string]*firmwaresim.Chassis
	// NewServers are those on which the next `strongroom setup --pair` runs, by the word for their pairing code, such as NODE4.
	NewServers map[string]*firmwaresim.Chassis
	// Codes are pasted in the place of the words that stand for them, such as CLUSTER.
	Codes map[string]string

	t    testing.TB
	rack *Rack
	dir  string // home and working directory
	said strings.Builder

	starting  []<-chan error // of nodes that wait for operators
	restoring *Terminal      // of a restore that waits for a signature; nil: none does
}

// Desk gives alice a desk. She has the safe and the keys of the other operators, so she can do what they would do. The
// files of the nodes are there too.
func (r *Rack) Desk(t testing.TB) *Desk {
	t.Helper()
	d := &Desk{
		Nodes: map[string]*firmwaresim.Chassis{}, NewServers: map[string]*firmwaresim.Chassis{}, Codes: map[string]string{},
		t: t, rack: r, dir: r.Safe.Dir(),
	}
	config := d.config()
	Check(t, os.RemoveAll(config))
	Check(t, os.MkdirAll(config, 0o700))
	for _, name := range firmwaresim.Operators {
		Check(t, os.Symlink(r.OperatorNamed(name).Dir, filepath.Join(config, name)))
	}
	var nodes []string
	for i, c := range r.Chassis {
		d.Nodes[fmt.Sprintf("n%d", i+1)] = c
		nodes = append(nodes, fmt.Sprintf("%q", c.APIAddr()))
	}
	client := fmt.Sprintf("nodes = [%s]\ncredentials = \"alice\"\n", strings.Join(nodes, ", "))
	Check(t, os.WriteFile(filepath.Join(config, "client.toml"), []byte(client), 0o600))
	d.link("safe.toml", r.Safe.ConfigFile())
	d.link("safe", d.dir)
	d.link("authority.pem", r.Rack.Operator().AuthorityFile())
	return d
}

func (d *Desk) config() string { return filepath.Join(d.dir, ".config", "strongroom") }

// Path is that of a file on the desk.
func (d *Desk) Path(name string) string { return filepath.Join(d.dir, name) }

func (d *Desk) link(name, to string) {
	d.t.Helper()
	_ = os.Remove(d.Path(name))
	Check(d.t, os.Symlink(to, d.Path(name)))
}

// Follow runs the commands of named blocks, line by line, and returns what they printed. Each has to succeed.
// A command that waits for a later one, such as a pairing, must be in the same call.
func (d *Desk) Follow(blocks ...string) string {
	d.t.Helper()
	d.said.Reset()
	for _, line := range codeblock.Commands(d.t, blocks...) {
		d.do(line)
	}
	d.awaitWaitingCommands()
	return d.said.String()
}

// Run runs one line as Follow does, and returns what it said.
func (d *Desk) Run(line string) string {
	d.t.Helper()
	d.said.Reset()
	d.do(line)
	return d.said.String()
}

// Page returns the text of a page in appliance/docs. name is the file's name without its folder, such as "install.md".
func Page(t testing.TB, name string) string {
	t.Helper()
	root, err := os.Getwd()
	Check(t, err)
	for root != filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		root = filepath.Dir(root)
	}
	var found []string
	Check(t, filepath.WalkDir(filepath.Join(root, "appliance", "docs"), func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(path) == name {
			found = append(found, path)
		}
		return err
	}))
	if len(found) != 1 {
		t.Fatalf("appliance/docs has %d pages with the name %s, want one", len(found), name)
	}
	text, err := os.ReadFile(found[0])
	Check(t, err)
	return string(text)
}

var (
	names     = regexp.MustCompile(`\b(n[0-9]+)(\.strongroom\.example:730[01]|\.toml)?\b`)
	codeWords = regexp.MustCompile(`\b(NODE[0-9]|CLUSTER)\b`)
	others    = regexp.MustCompile("Others run `(strongroom proposal approve [a-z0-9]+)`")
	prompts   = regexp.MustCompile(`(Type (\S+) to continue: |PIN of the safe's security officer: |Passphrase of the safe: |yes, no(, y, n)?\? )$`)
)

// do runs a line, and has another operator approve what it proposes to operators.
func (d *Desk) do(line string) {
	d.t.Helper()
	var node *firmwaresim.Chassis // on which the line runs
	line = names.ReplaceAllStringFunc(line, func(name string) string {
		part := names.FindStringSubmatch(name)
		c := d.Nodes[part[1]]
		if c == nil {
			d.t.Fatalf("%s: the test has no node %s", line, part[1])
		}
		switch {
		case part[2] == ".toml":
			node = c
			return c.ConfigFile()
		case strings.HasSuffix(part[2], ":7300"):
			return c.APIAddr()
		case part[2] != "":
			return c.ClusterAddr()
		}
		return c.ID()
	})
	line = codeWords.ReplaceAllStringFunc(line, func(word string) string { return cmp.Or(d.Codes[word], word) })
	switch {
	case strings.HasPrefix(line, "strongroom serve "): // which doesn't end
		ctx := Deadline(d.t, Patience)
		Check(d.t, node.PowerOn(ctx))
		Check(d.t, ready(ctx, node))
		return
	case line == "strongroom setup --pair": // which waits for the next commands
		d.pairNewServers()
		return
	case strings.HasPrefix(line, "strongroom cluster restore "): // which does too
		d.restoring = d.start(line)
		d.Codes["CLUSTER"] = d.restoring.AwaitCode("srcluster1")
		return
	case strings.HasPrefix(line, "strongroom cluster connect ") && d.restoring != nil: // by another operator
		other := filepath.Join(d.config(), firmwaresim.Operators[1])
		line += " --credentials " + other + " --client-config " + other + ".toml"
	case strings.HasPrefix(line, "strongroom restore "):
		Check(d.t, node.SetUp(Deadline(d.t, Patience)))
		d.link("begin-epoch.txt", filepath.Join(node.DataDir(), "begin-epoch.txt"))
	}
	terminal := d.start(line)
	err := terminal.Wait()
	said := terminal.Shown()
	fmt.Fprintf(&d.said, "$ %s\n%s", line, said)
	hasShownProblem := strings.Contains(line, "strongroom cluster status") && strings.Contains(said, "a critical problem needs attention")
	if err != nil && !hasShownProblem && !strings.Contains(said, "Then run this command again") {
		d.t.Fatalf("%v\nthe whole section:\n%s", err, d.said.String())
	}
	if next := others.FindStringSubmatch(said); next != nil && !strings.Contains(said, "officers have approved it") {
		d.do(next[1] + " --credentials " + filepath.Join(d.config(), firmwaresim.Operators[1]))
	}
}

// pairNewServers does what `strongroom setup --pair` does on each new server: it pairs the node, and then starts it.
func (d *Desk) pairNewServers() {
	d.t.Helper()
	if len(d.NewServers) == 0 {
		d.t.Fatal("the test has no new server to pair")
	}
	ctx := Deadline(d.t, 2*Patience)
	for word, c := range d.NewServers {
		code, paired, err := d.rack.Pair(ctx, c)
		Check(d.t, err)
		d.Codes[word] = code
		started := make(chan error, 1)
		go func() {
			err := <-paired
			if err == nil {
				err = c.PowerOn(ctx)
			}
			if err == nil {
				err = ready(ctx, c)
			}
			started <- err
		}()
		d.starting = append(d.starting, started)
	}
	clear(d.NewServers)
}

// awaitWaitingCommands waits for the commands that earlier lines have left running.
func (d *Desk) awaitWaitingCommands() {
	d.t.Helper()
	if d.restoring != nil {
		Check(d.t, d.restoring.Wait())
		d.said.WriteString(d.restoring.Shown())
	}
	for _, started := range d.starting {
		Check(d.t, <-started)
	}
	d.restoring, d.starting = nil, nil
}

// start runs a line in a terminal, and answers its questions as a person does who agrees.
func (d *Desk) start(line string) *Terminal {
	d.t.Helper()
	pin, err := os.ReadFile(d.rack.Safe.SOPINFile())
	Check(d.t, err)
	c := exec.Command("bash", "-c", line)
	c.Dir = d.dir
	c.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SOFTHSM2_CONF=") }),
		"HOME="+d.dir, "XDG_CONFIG_HOME=", "PATH="+filepath.Dir(Binary(d.t))+":"+os.Getenv("PATH"))
	return StartInTerminal(d.t, c, func(prompt string) (string, bool) {
		switch question := prompts.FindStringSubmatch(prompt); {
		case strings.HasSuffix(prompt, "run the drill now. yes, no? "): // the manual has its own command for that
			return "no", true
		case question == nil:
			return "", false
		case question[2] != "":
			return question[2], true
		case strings.Contains(question[1], "of the safe"):
			return strings.TrimSpace(string(pin)), true
		}
		return "yes", true
	})
}

// openTerminal makes a pseudo-terminal (pts(4)).
func openTerminal() (screen, terminal *os.File, err error) {
	if screen, err = os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		return nil, nil, err
	}
	if err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err == nil {
		var number int
		if number, err = unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN); err == nil {
			terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
		}
	}
	if err != nil {
		screen.Close()
	}
	return screen, terminal, err
}

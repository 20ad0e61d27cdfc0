//go:build e2e

package faults

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// Each mistake with addresses is named by its cause, and the advice ends it.
func TestWrongAddressesAreExplained(t *testing.T) {
	t.Parallel()
	r := &movingRack{Rack: rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Hardware: firmwaresim.SoftHSM}), t: t}
	for _, c := range r.Chassis {
		r.places = append(r.places, nodePlace{cluster: c.ClusterAddr(), api: c.APIAddr()})
	}

	r.checkLearnerAtAddressOfDeadMember()
	r.checkMoveOfAllWithoutPeers()
	r.checkSwap()
}

// movingRack is a rack whose nodes move between hosts on the loopback.
type movingRack struct {
	*rig.Rack
	t      *testing.T
	places []nodePlace // by chassis
}

type nodePlace struct{ cluster, api string }

func (r *movingRack) checkLearnerAtAddressOfDeadMember() {
	t, c := r.t, r.Chassis[2]
	ctx, dead := rig.Deadline(t, 2*rig.Patience), c.ID()
	rig.Check(t, c.PowerOff())
	rig.Check(t, r.Renew(ctx, c))
	rig.Check(t, r.Join(ctx, c))
	rig.Check(t, c.PowerOn(ctx))
	r.awaitStatus("node " + c.ID() + ": it stays a learner.*`strongroom node remove " + dead + "`")

	rig.Check(t, r.ApproveCommand(t, "node", "remove", dead))
	r.awaitAllReady()
}

func (r *movingRack) checkMoveOfAllWithoutPeers() {
	var peers []string
	for i, c := range r.Chassis {
		r.stopAndMove(i, r.choosePlace(i+1)) // the first node keeps its host, so clients accept its certificate
		peers = append(peers, fmt.Sprintf("%q", c.ID()+"="+r.places[i].cluster))
	}
	r.startNodes(0, 1, 2)
	r.awaitStatus("node n1: it runs, but .*cluster.peers")
	r.awaitOutput(r.statusCommand(r.places[1:]), "If the node has moved.*cluster.peers")
	r.awaitOutput("health --config "+r.Chassis[1].ConfigFile(), "no +address .*cluster.peers")

	for _, c := range r.Chassis {
		rig.Check(r.t, c.PowerOff())
		editConfig(r.t, c, `\[cluster\]\n`, "[cluster]\npeers = ["+strings.Join(peers, ", ")+"]\n")
	}
	r.startNodes(0, 1, 2)
	r.awaitAllReady()
}

func (r *movingRack) checkSwap() {
	first, second := r.places[0], r.places[1]
	r.stopAndMove(0, second)
	r.stopAndMove(1, first)
	r.startNodes(0, 1)
	r.awaitStatus("node n1: .*calls itself node n2.*Swap addresses")
	r.awaitOutput("health --config "+r.Chassis[0].ConfigFile(), "no +address +clients refuse.*another member")

	for _, place := range []nodePlace{r.choosePlace(2), second} { // as nodes.md says
		r.stopAndMove(0, place)
		r.startNodes(0)
		r.awaitAllReady()
	}
}

// choosePlace returns free ports at 127.0.0.host.
func (r *movingRack) choosePlace(host int) nodePlace {
	ports, err := firmwaresim.ChoosePorts(2)
	rig.Check(r.t, err)
	const address = "127.0.0.%d:%d"
	return nodePlace{cluster: fmt.Sprintf(address, host, ports[0]), api: fmt.Sprintf(address, host, ports[1])}
}

func (r *movingRack) stopAndMove(node int, to nodePlace) {
	c, from := r.Chassis[node], r.places[node]
	rig.Check(r.t, c.PowerOff())
	editConfig(r.t, c, `"`+from.cluster, `"`+to.cluster)
	editConfig(r.t, c, `"`+from.api, `"`+to.api)
	r.places[node] = to
}

func (r *movingRack) startNodes(nodes ...int) {
	for _, i := range nodes {
		rig.Check(r.t, r.Chassis[i].PowerOn(r.t.Context()))
	}
}

// awaitAllReady waits until the status shows each node as a ready voter at its place.
func (r *movingRack) awaitAllReady() {
	r.t.Helper()
	for i, c := range r.Chassis {
		r.awaitStatus(c.ID() + ` +(leader|voter) +` + r.places[i].api + ` +\S+ +yes`)
	}
}

func (r *movingRack) awaitStatus(pattern string) {
	r.t.Helper()
	r.awaitOutput(r.statusCommand(r.places), pattern)
}

func (r *movingRack) statusCommand(places []nodePlace) string {
	var nodes []string
	for _, place := range places {
		nodes = append(nodes, place.api)
	}
	return "cluster status --nodes " + strings.Join(nodes, ",") + " --credentials " + r.Rack.Rack.Operator().Dir
}

// awaitOutput repeats a command of strongroom until a line of its output matches, whatever its exit code.
func (r *movingRack) awaitOutput(command, pattern string) {
	r.t.Helper()
	want := regexp.MustCompile(".*" + pattern + ".*")
	rig.Eventually(r.t, func(context.Context) error {
		said := rig.Shell(r.t, r.Dir(), rig.Binary(r.t)+" "+command+" || true")
		if !want.MatchString(said) {
			return fmt.Errorf("%s: want %q in:\n%s", command, pattern, said)
		}
		r.t.Log(want.FindString(said))
		return nil
	})
}

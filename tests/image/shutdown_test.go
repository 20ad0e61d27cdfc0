//go:build image

package image

import (
	"fmt"
	"testing"
)

func TestRestartAtTheConsoleWaitsForTheOtherNodes(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := s.bootMachine(1)
	s.machine = m
	s.pairWithTwoProcesses(m)

	// Without n2, a code needs the machine.
	s.stopOtherNode("n2")
	m.typeLines("restart", "yes")
	m.serial.await(`State waiting for the other nodes`)
	verify := "oathtool -b -c %d %s | strongroom account verify dora --credentials web-1 --nodes %s:7300"
	s.do("alice", fmt.Sprintf(verify, s.counter, fobSeed, m.address(leasedHost))+patiently)
	s.counter++

	m.serial.skip()
	s.resumeOtherNode("n2")
	m.serial.await(`BdsDxe`)
	m.awaitReady()
	s.expectCodeAccepted(m, leasedHost)

	s.stopOtherNode("n2")
	m.typeLines("poweroff", "now")
	m.awaitExit()
}

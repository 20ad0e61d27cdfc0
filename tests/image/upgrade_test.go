//go:build image

package image

import (
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestLastReleaseUpdatesWithItsData(t *testing.T) {
	s := newSite(t)
	lastRelease, _ := rig.LastRelease(t)
	m := s.createClusterWithRelease(lastRelease)
	s.awaitRecoveryKeys(1, 1)
	t.Log("with the last release, a code takes:", s.traceCorrectCode())

	released := s.find(`, image ([\d.]+)`, m.serial.all())
	s.fallBackTo(released, programsFolder(t))

	version := s.updateToPresentRelease(m)
	s.expectThreeCommandsForACode()
	s.unlockWithRecoveryKey(m)
	m.expectImageKept(version)
}

// createClusterWithRelease returns a machine with the partitions, the loader and the updater of an earlier release,
// in a cluster that this release has created.
func (s *site) createClusterWithRelease(release string) *machine {
	s.programs = s.buildRelease(release)
	m := s.bootMachine(1)
	s.machine = m
	m.serial.await(`Strongroom ` + regexp.QuoteMeta(release) + `, image`)
	s.pairWithTwoProcesses(m)
	return m
}

// updateToPresentRelease updates the machine and then the two other nodes. It returns the new image's version.
func (s *site) updateToPresentRelease(m *machine) string {
	present := programsFolder(s.t)
	node := s.find(`(rack1-\w{4})`, s.do("alice", "strongroom cluster status || test $? = 6"))

	version := s.buildImage(present)
	s.shell("cp image/update/* web")
	s.doApproved(updateCommand(s.t, builtChecksums))
	m.serial.await(`Strongroom \S+ image ` + version + ` Node ` + node)
	s.expectCodeAccepted(m, leasedHost)

	s.programs = present
	s.restartOtherNode("n2")
	s.restartOtherNode("n3")
	s.t.Log(s.do("alice", "strongroom cluster status || test $? = 6"))
	return version
}

// expectImageKept turns the machine off, and checks that the kernel image has no boot counter in its name.
func (m *machine) expectImageKept(version string) {
	m.powerOff()
	m.shell("mdir " + bootPartition + " ::EFI/Linux/strongroom_" + version + ".efi")
}

// buildRelease builds an earlier release's image with its own scripts, and returns the folder of its programs.
// fetch-last-release has prepared it, because the test has no network.
func (s *site) buildRelease(version string) string {
	cache := strings.TrimSpace(s.shell(repositoryPath(s.t, "appliance/image/fetch"))) + "/release-" + version
	release := cache + "/source"
	programs := release + "/bin/image-programs"
	s.shell("IMAGE_KEYS=keys IMAGE_CACHE=" + cache + " IMAGE_PROGRAMS=" + programs + " " + release + "/appliance/image/build image")
	return programs
}

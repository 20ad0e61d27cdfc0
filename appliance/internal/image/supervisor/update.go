package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
)

// updater installs the approved image, and judges the first boot of one.
type updater struct {
	running string // the version
	record  *record
	status  string // for the console
	loader  loaderUpdater

	install     *job // nil: none
	installing  machine.ApprovedImage
	lastFailure error         // of installing that image; it stays during the next try, so that an alert can fire
	excusedAt   time.Duration // the uptime at which the node last waited for others
	hadQuorum   bool          // in this boot
}

func newUpdater(running string, r *record) updater {
	return updater{running: running, record: r, loader: loaderUpdater{
		partition: "/efi",
		shipped:   readOrEmpty(shippedLoader),
		booted:    decodeTextVariable(readOrEmpty(loaderVariable)),
		sync:      unix.Sync,
	}}
}

// updateNeed is what the updater asks of the machine.
type updateNeed int

const (
	needsNothing  updateNeed = iota
	needsTurn                // a reboot, when the other nodes can do without this one
	needsFallback            // a reboot at once
)

const (
	maxTrialTime = 10 * time.Minute
	retryAfter   = time.Minute // a failed installation or pairing
)

// trial is what is known during the first boot of an image.
type trial struct {
	report        *nodereport.Report
	service       nodeService
	hasLevelRisen bool          // the image before may not be able to read the state
	hadQuorum     bool          // in this boot
	unreadyFor    time.Duration // since the boot, or since the node was last excused
}

func (t trial) hasPassed() bool { return t.report.IsReady() || t.hasLevelRisen }

// isExcused reports whether the node has reached the others with this image, and now waits for them. They were all
// ready when it restarted. So if it has never reached them, the image may have broken the network.
func (t trial) isExcused() bool { return t.hadQuorum && t.report.IsWaitingForOthers() }

func (t trial) hasFailed() bool {
	return !t.hasPassed() && !t.isExcused() && (t.service.isBroken() || t.unreadyFor > maxTrialTime)
}

// canFallBack reports whether this is the first boot of an update, so that a reboot starts the image before.
func (u *updater) canFallBack() bool { return exists(kernelPath(u.running, tried)) }

func (u *updater) advance(report *nodereport.Report, service nodeService) (updateNeed, error) {
	u.status = ""
	if u.canFallBack() {
		return u.judgeTrial(report, service)
	}
	var err error
	if report.IsReady() { // only then is its approval the newest
		err = errors.Join(u.updateLoader(report.Approved), u.followApproval(report.Approved))
	}
	if version := u.record.Installed.Image.Version; u.install == nil && exists(kernelPath(version, untried)) {
		u.status = "image " + version + " is installed"
		return needsTurn, err
	}
	if u.loader.wantsRestart {
		u.status = "the next restart tries a new boot loader"
		return needsTurn, err
	}
	return needsNothing, err
}

// updateLoader is the last step of an update, so a cancellation or a newer image ends it.
func (u *updater) updateLoader(approved machine.ApprovedImage) error {
	if approved.Image.Version != u.running {
		return u.loader.dropTrial()
	}
	if err := u.loader.advance(approved.At); err != nil {
		return fmt.Errorf("updating the boot loader: %w", err)
	}
	return nil
}

func (u *updater) judgeTrial(report *nodereport.Report, service nodeService) (updateNeed, error) {
	u.hadQuorum = u.hadQuorum || report != nil && report.Failing["quorum"] == ""
	t := trial{report: report, service: service, hadQuorum: u.hadQuorum}
	t.hasLevelRisen = readLevel() > u.record.LevelBefore
	if t.isExcused() {
		u.excusedAt = uptime()
	}
	t.unreadyFor = uptime() - u.excusedAt

	switch {
	case t.hasPassed():
		return needsNothing, keepKernel(u.running)
	case t.hasFailed():
		return needsFallback, nil
	}
	u.status = "this image is on trial; a restart goes back to the one before"
	return needsNothing, nil
}

func (u *updater) followApproval(approved machine.ApprovedImage) error {
	version := approved.Image.Version
	if u.installing != approved {
		if u.install != nil {
			u.install.stop()
		}
		u.install, u.lastFailure = nil, nil
	}

	switch {
	case u.install != nil:
		return u.watchInstall()
	case version <= u.running:
		return removeUnprovenKernels()
	case approved == u.record.Installed && exists(kernelPath(version, tried)):
		return fmt.Errorf("image %s didn't become ready, and this node has fallen back. Operators can approve it again, or another one", version)
	case approved == u.record.Installed && exists(kernelPath(version, untried)):
		return nil
	}
	if err := removeUnprovenKernels(); err != nil {
		return err
	}
	u.record.Installed, u.record.LevelBefore = approved, readLevel()
	if err := u.record.write(); err != nil {
		return err
	}
	u.installing, u.install = approved, startJob(func(ctx context.Context) error { return installImage(ctx, approved.Image) })
	return u.watchInstall()
}

// dropPendingImage undoes an update that hasn't booted yet. If the image is still approved when the node is ready
// again, followApproval installs it again.
func (u *updater) dropPendingImage() error {
	if u.install != nil {
		u.install.stop()
		u.install = nil
	}
	if path := kernelPath(u.record.Installed.Image.Version, untried); exists(path) {
		return durable.Remove(path)
	}
	return u.loader.dropTrial()
}

func (u *updater) watchInstall() error {
	version := u.installing.Image.Version
	switch {
	case !u.install.hasEnded():
		u.status = "fetching and installing image " + version
	case u.install.err == nil:
		u.install, u.lastFailure = nil, nil
	default:
		u.lastFailure = fmt.Errorf("image %s isn't installed: %w. The node tries again each minute", version, u.install.err)
		if time.Since(u.install.endedAt) >= retryAfter {
			u.install = nil
		}
	}
	return u.lastFailure
}

// readLevel returns the feature level that the node has noted on its disk; 0 if that can't be read.
func readLevel() uint32 {
	id, err := datadir.ReadIdentity(nodeDir)
	if err != nil {
		return 0
	}
	return id.Level.Number
}
